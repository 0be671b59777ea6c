package imageapi

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/messages/text"
)

// engineVariable chooses the program if both are installed.
const engineVariable = "TROUPE_BUILDER"

// engine is the name of the program docker or podman. Unlike their APIs, the programs know the user's contexts, builders and logins.
type engine string

func findEngine() (engine, error) {
	if chosen := os.Getenv(engineVariable); chosen != "" {
		if _, err := exec.LookPath(chosen); err != nil {
			return "", fmt.Errorf("%s: %w", engineVariable, err)
		}
		return engine(chosen), nil
	}
	for _, program := range []string{"docker", "podman"} {
		if _, err := exec.LookPath(program); err == nil {
			return engine(program), nil
		}
	}
	return "", errors.New("neither docker nor podman is installed on this computer; install one, or push an archive with `troupe image push NAME --from=FILE`")
}

// build builds an image with tags. It writes the engine's output to log.
func (e engine) build(ctx context.Context, b Build, log io.Writer, tags ...string) error {
	dockerfile, err := b.dockerfile()
	if err != nil {
		return err
	}
	if b.DockerfileInline != "" {
		dockerfile = "-"
	}
	args := []string{"build"}
	for _, tag := range tags {
		args = append(args, "--tag="+tag)
	}
	for _, flag := range [][2]string{{"--file=", dockerfile}, {"--target=", b.Target}, {"--platform=", b.Platform}} {
		if flag[1] != "" {
			args = append(args, flag[0]+flag[1])
		}
	}
	if b.NoCache {
		args = append(args, "--no-cache")
	}
	for _, name := range slices.Sorted(maps.Keys(b.Args)) {
		args = append(args, "--build-arg="+name+"="+b.Args[name])
	}
	options := b.Options
	if adapted := forPodman(options); !slices.Equal(adapted, options) && e.isPodman(ctx) {
		options = adapted
	}
	command := exec.CommandContext(ctx, string(e), slices.Concat(args, options, []string{"--", b.Context})...)
	// Podman's default format omits HEALTHCHECK.
	command.Env = slices.Concat([]string{"BUILDAH_FORMAT=docker"}, os.Environ(), b.Environment)
	command.Stdin, command.Stdout, command.Stderr = strings.NewReader(b.DockerfileInline), target.Verbatim(log), target.Verbatim(log)
	if err := command.Run(); err != nil {
		return fmt.Errorf("%s build failed: %w", e, cmp.Or(context.Cause(ctx), err))
	}
	return nil
}

// isPodman also recognizes the program docker that the package podman-docker installs.
func (e engine) isPodman(ctx context.Context) bool {
	version, _ := exec.CommandContext(ctx, string(e), "--version").Output()
	return bytes.HasPrefix(version, []byte("podman"))
}

// forPodman replaces the options for BuildKit's cache that Podman refuses. The build can take longer, but has the same result.
func forPodman(options []string) (adapted []string) {
	for _, option := range options {
		switch flag, value, _ := strings.Cut(option, "="); {
		case flag == "--no-cache-filter":
			adapted = append(adapted, "--no-cache")
		case (flag == "--cache-from" || flag == "--cache-to") && !isRepository(value):
		default:
			adapted = append(adapted, option)
		}
	}
	return adapted
}

// isRepository reports whether a cache is a repository without a tag or a type, which is all that Podman accepts.
func isRepository(cache string) bool {
	_, err := name.NewRepository(cache)
	return err == nil && !strings.Contains(cache, "=")
}

// run runs a subcommand of `docker image`.
func (e engine) run(ctx context.Context, out io.Writer, args ...string) error {
	var messages bytes.Buffer
	command := exec.CommandContext(ctx, string(e), append([]string{"image"}, args...)...)
	command.Stdout, command.Stderr = out, &messages
	err := command.Run()
	if err == nil || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return fmt.Errorf("%s image %s: %s", e, args[0], cmp.Or(cli.Printable(text.FirstLine(strings.TrimSpace(messages.String()))), err.Error()))
}
