// Package imageapi builds, pushes, lists and restores the images that the masters store.
//
//	image, err := imageapi.Build{Context: "."}.Run(ctx, leader, os.Stderr, "shop/web", false)
//	// Deploy image.String(), which is troupe.internal/shop/web@sha256:…
//	err = image.MoveTag(ctx)
//
// The user's engine builds an image (engine.go), and passes it to the command (export.go, archive.go). The command sends what the masters
// lack (push.go). The engine never connects to the cluster, so it needs no certificate or login, and can be in a virtual machine.
package imageapi

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/pattern"
)

// Build contains the settings of `docker build`. Only Context is required.
type Build struct {
	// Context is a folder or a URL.
	Context string
	// Dockerfile is relative to the context. DockerfileInline is the text of one.
	Dockerfile, DockerfileInline string
	Target, Platform             string
	Args                         map[string]string
	NoCache                      bool
	// Options are further flags.
	Options []string
	// Environment contains additional variables for the secrets in Options, as NAME=VALUE.
	Environment []string
}

// IsRemote reports whether the context is a URL, such as that of a Git repository.
func (b Build) IsRemote() bool {
	return strings.Contains(b.Context, "://") || strings.HasPrefix(b.Context, "git@")
}

// Check returns an error if the folder or its Dockerfile is missing, or if the platform or the name of the repository is invalid.
func (b Build) Check(repository string) error {
	_, err := b.dockerfile()
	return cmp.Or(err, checkPlatform(b.Platform), images.CheckRepository(repository))
}

// Source returns the context for messages, without the password in a URL.
func (b Build) Source() string {
	if address, err := url.Parse(b.Context); err == nil && b.IsRemote() {
		address.User = nil
		return address.String()
	}
	return b.Context
}

// dockerfile returns the value for --file, which is relative to the working directory. It can be empty.
func (b Build) dockerfile() (string, error) {
	if b.IsRemote() {
		return b.Dockerfile, nil
	}
	if info, err := os.Stat(b.Context); err != nil || !info.IsDir() {
		return "", fmt.Errorf("%s is not a folder; name the one with the Dockerfile", b.Context)
	}
	if b.DockerfileInline != "" {
		return "", nil
	}
	names := []string{b.Dockerfile}
	if b.Dockerfile == "" {
		names = []string{"Dockerfile", "dockerfile", "Containerfile"}
	}
	for _, file := range names {
		if !filepath.IsAbs(file) {
			file = filepath.Join(b.Context, file)
		}
		if _, err := os.Stat(file); err == nil {
			return file, nil
		}
	}
	return "", fmt.Errorf("the folder %s has no %s", b.Context, names[0])
}

// FullName returns the name of a repository in definitions.
func FullName(repository string) string { return images.Name{Repository: repository}.String() }

// Run builds the image, and pushes it to a target of the form REPOSITORY[:TAG]. If movesTag is false, the caller must call MoveTag later.
func (b Build) Run(ctx context.Context, leader cli.Endpoint, log io.Writer, target string, movesTag bool) (Pushed, error) {
	built, err := b.Make(ctx, leader, log, target)
	if err != nil {
		return Pushed{}, err
	}
	defer built.Close(ctx)
	pushed, err := built.push(ctx, leader, log, movesTag)
	if err != nil {
		return Pushed{}, err
	}
	return pushed[0], nil
}

// Result is a built image in the user's engine.
type Result struct {
	engine   engine
	platform v1.Platform
	// tag is a local name that no other build has.
	tag       string
	targets   []images.Name
	image     localImage
	pushFlags func() (flags []string, canReach bool)
}

// Make builds the image for the targets without changing the cluster. The caller must close the result.
func (b Build) Make(ctx context.Context, leader cli.Endpoint, log io.Writer, targets ...string) (*Result, error) {
	e, err := findEngine()
	if err != nil {
		return nil, err
	}
	platform, err := ChoosePlatform(ctx, leader, b.Platform)
	if err != nil {
		return nil, err
	}
	names := make([]images.Name, len(targets))
	for i, target := range targets {
		if names[i], err = images.Parse(target); err != nil {
			return nil, err
		}
		if err := (Repository{leader, names[i].Repository}).CheckPush(ctx); err != nil {
			return nil, err
		}
	}
	// A simultaneous build can move the first tag, so the image is found by a second one.
	own := images.Name{Repository: names[0].Repository, Tag: "build-" + rand.Text()}.String()
	b.Platform = platform.String()
	fmt.Fprintf(log, "building %s from %s\n", names[0], cli.Printable(b.Source()))
	pushFlags := sync.OnceValues(func() ([]string, bool) { return e.pushFlags(ctx) })
	go pushFlags()
	if err := e.build(ctx, b, log, names[0].String(), own); err != nil {
		return nil, err
	}
	image, err := e.inspect(ctx, own)
	if err != nil {
		return nil, fmt.Errorf("%w; if your builder doesn't load its results, set BUILDX_BUILDER=default", err)
	}
	return &Result{e, platform, own, names, image, pushFlags}, nil
}

// Close removes the temporary tag.
func (r *Result) Close(ctx context.Context) {
	r.engine.run(context.WithoutCancel(ctx), io.Discard, "rm", "--", r.tag)
}

// CheckName returns an error if a local name that the build has set now belongs to another image.
func (r *Result) CheckName(ctx context.Context, name string) error {
	current, err := r.engine.inspect(ctx, name)
	if err == nil && current.id != r.image.id {
		return fmt.Errorf("another build has replaced the base image %s in %s; run the command again when that build has ended", name, r.engine)
	}
	return err
}

// Push stores the image in the repository of each target, and moves no tag.
func (r *Result) Push(ctx context.Context, leader cli.Endpoint, log io.Writer) ([]Pushed, error) {
	return r.push(ctx, leader, log, false)
}

func (r *Result) push(ctx context.Context, leader cli.Endpoint, log io.Writer, movesTags bool) (_ []Pushed, err error) {
	var files Scratch
	defer files.Close()
	whole := r.engine.source(ctx, r.image, &files)
	built := Source{whole.id, func(isStored func(v1.Hash) bool) (archive, error) {
		if changed, err := r.export(ctx, isStored, &files); err == nil {
			return changed, nil
		}
		return whole.open(isStored) // Docker Desktop and rootless Docker have their own loopback interface.
	}}
	pushed := make([]Pushed, len(r.targets))
	for i, name := range r.targets {
		if pushed[i], err = PushImage(ctx, leader, log, built, r.platform, name, movesTags); err != nil {
			return nil, err
		}
	}
	return pushed, nil
}

var validPlatform = pattern.Of(`^linux/[a-z0-9_]+(/[a-z0-9.]+)?$`)

func checkPlatform(text string) error {
	if text != "" && !validPlatform().MatchString(text) {
		return fmt.Errorf("invalid platform %q; expected one such as linux/amd64 or linux/arm64", text)
	}
	return nil
}

// ChoosePlatform returns the given platform, or that of most agents. It fails if the masters can't store images.
func ChoosePlatform(ctx context.Context, leader cli.Endpoint, given string) (v1.Platform, error) {
	defer cli.ShowActivity(waitingForMasters)()
	var agents images.Platforms
	if err := Call(ctx, leader, http.MethodGet, images.PlatformPath, nil, &agents); err != nil {
		return v1.Platform{}, err
	}
	platform, err := v1.ParsePlatform(strings.NewReplacer("x86_64", "amd64", "aarch64", "arm64").Replace(cmp.Or(given, agents.Usual)))
	if err != nil {
		return v1.Platform{}, err
	}
	return *platform, nil
}

// DefinePlatform defines the flag --platform.
func DefinePlatform(set *flags.Set, platform *string) {
	set.TextFunc("platform", "", "platform of the image, such as linux/arm64 (default: that of most agents)", func(text string) error {
		*platform = text
		return checkPlatform(text)
	})
}

// DefineNoCache defines the flag --no_cache.
func DefineNoCache(set *flags.Set) *bool {
	return set.Bool("no_cache", false, "build all steps again, instead of using the cache of Docker or Podman")
}

// BuildFlags are the flags of a command that can build one image.
type BuildFlags struct {
	set                           *flags.Set
	context, dockerfile, Platform *string
	args                          *[]string
	noCache                       *bool
}

// DefineBuild defines --build and its settings.
func DefineBuild(set *flags.Set) BuildFlags {
	defer set.Section("Build")()
	f := BuildFlags{
		set: set, Platform: new(string),
		context:    set.Path("build", "", "folder to build the image from, with Docker or Podman on this computer"),
		dockerfile: set.Path("dockerfile", "", "path of the Dockerfile, relative to the folder of --build"),
		args:       set.FlagSet.StringArray("build_arg", nil, "value for an ARG of the Dockerfile, NAME=VALUE; can be repeated"),
		noCache:    DefineNoCache(set),
	}
	DefinePlatform(set, f.Platform)
	return f
}

// Read returns the build for a repository; nil without --build.
func (f BuildFlags) Read(repository string) (*Build, error) {
	switch {
	case *f.context != "":
	case f.set.Changed("build"):
		return nil, cli.UsageError{Err: errors.New("flag --build: expected the folder with the Dockerfile")}
	case *f.dockerfile != "" || len(*f.args) > 0:
		return nil, cli.UsageError{Err: errors.New("flags --dockerfile and --build_arg require --build")}
	case *f.noCache:
		return nil, cli.UsageError{Err: errors.New("flag --no_cache requires --build")}
	default:
		return nil, nil
	}
	b := &Build{NoCache: *f.noCache, Context: *f.context, Dockerfile: *f.dockerfile, Platform: *f.Platform, Args: map[string]string{}}
	for _, arg := range *f.args {
		name, value, found := strings.Cut(arg, "=")
		if !found || name == "" {
			return nil, cli.UsageError{Err: fmt.Errorf("flag --build_arg: expected NAME=VALUE, got %q", arg)}
		}
		b.Args[name] = value
	}
	if err := b.Check(repository); err != nil {
		return nil, cli.UsageError{Err: fmt.Errorf("flag --build: %w", err)}
	}
	return b, nil
}
