// Command package builds the installation packages: a .deb and a .rpm file for each architecture, and a container
// image. With --release, it builds all files of a release. Run it in the repository with `task package`.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/isolation/gpu/nvml"
	"github.com/troupe-project/troupe/messages/version"
)

// nfpm creates packages. It is run as a separate program because of its many dependencies.
const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0"

func main() {
	dir := flag.String("dir", "dist", "output directory")
	architectures := flag.String("arch", runtime.GOARCH, "architectures to build for, such as amd64,arm64")
	number := flag.String("version", "", "version of the packages (default: that of troupe version)")
	kinds := flag.String("kinds", "deb,rpm,image", "packages to build")
	isRelease := flag.Bool("release", false, "build the release of the current commit: all packages, programs for all systems, an SBOM and checksums")
	flag.Parse()
	var selects bool
	flag.Visit(func(given *flag.Flag) { selects = selects || given.Name != "dir" && given.Name != "release" })
	var err error
	switch {
	case flag.NArg() > 0:
		err = fmt.Errorf("unexpected argument %q", flag.Arg(0))
	case *isRelease && selects:
		err = errors.New("--release builds everything; it can only be used with --dir")
	case *isRelease:
		err = makeRelease(*dir)
	default:
		err = makeAll(*dir, strings.Split(*architectures, ","), *number, strings.Split(*kinds, ","))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "package:", err)
		os.Exit(1)
	}
}

// outputDirectory creates a directory and returns its absolute path.
func outputDirectory(dir string) (string, error) {
	if _, err := os.Stat("cmd/package/nfpm.yaml"); err != nil {
		return "", errors.New("the current directory is not the root of the repository")
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	return filepath.Abs(dir)
}

// makeAll builds packages from the work tree. It adds no flags to `go build`, so it shares the build cache with other
// builds and tests. An empty number means the version of the source.
func makeAll(dir string, architectures []string, number string, kinds []string) error {
	dir, err := outputDirectory(dir)
	if err != nil {
		return err
	}
	built, err := os.MkdirTemp("", "troupe-package-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(built)
	var programs []program
	for _, architecture := range architectures {
		p := program{architecture: architecture, path: filepath.Join(built, architecture, "troupe"), version: cmp.Or(number, version.Number)}
		if err := p.build("linux"); err != nil {
			return err
		}
		programs = append(programs, p)
	}
	return writeAll(dir, programs, kinds)
}

func writeAll(dir string, programs []program, kinds []string) error {
	for _, kind := range kinds {
		var err error
		if kind == "image" {
			err = writeImage(filepath.Join(dir, "troupe"), programs, authorities)
		} else {
			err = writePackages(dir, kind, programs)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// program is the binary for one architecture. The other files of the package are in the same directory.
type program struct{ architecture, path, version string }

// copyright returns the path of the file with the licenses of the program and its dependencies.
func (p program) copyright() string { return filepath.Join(filepath.Dir(p.path), "copyright") }

// gpus returns the path of the program that lists GPUs.
func (p program) gpus() string { return filepath.Join(filepath.Dir(p.path), nvml.Program) }

// build compiles the program for an operating system, with additional flags of `go build`.
func (p program) build(system string, flags ...string) error {
	fmt.Println("build for", system, p.architecture)
	arguments := slices.Concat([]string{"build", "-o", filepath.Dir(p.path) + "/"}, flags, []string{"./cmd/troupe"})
	if system == "linux" {
		arguments = append(arguments, "./cmd/"+nvml.Program)
	}
	// The programs run on the oldest processors of each architecture.
	if err := run([]string{"CGO_ENABLED=0", "GOOS=" + system, "GOARCH=" + p.architecture, "GOAMD64=v1", "GOARM64=v8.0"}, "go", arguments...); err != nil {
		return err
	}
	return p.writeCopyright()
}

func (p program) writeCopyright() error {
	text, err := copyright(p.path)
	if err != nil {
		return err
	}
	return os.WriteFile(p.copyright(), text, 0o644)
}

// sourceDate returns the modification time of all files in a package, in seconds since 1970. It makes builds
// reproducible.
func sourceDate() string {
	if given := os.Getenv("SOURCE_DATE_EPOCH"); given != "" {
		return given
	}
	commit, err := exec.Command("git", "log", "-1", "--format=%ct").Output()
	if err != nil {
		return fmt.Sprint(time.Now().Unix()) // no repository
	}
	return strings.TrimSpace(string(commit))
}

func writePackages(dir, kind string, programs []program) error {
	date := sourceDate()
	for _, p := range programs {
		if err := run([]string{"ARCH=" + p.architecture, "VERSION=" + p.version, "BINARY=" + p.path, "GPUS=" + p.gpus(), "COPYRIGHT=" + p.copyright(), "MESOS_VERSION=" + cli.Version, "SOURCE_DATE_EPOCH=" + date},
			"go", "run", nfpm, "package", "--config=cmd/package/nfpm.yaml", "--packager="+kind, "--target="+dir); err != nil {
			return err
		}
	}
	return nil
}

func run(environment []string, name string, arguments ...string) error {
	command := exec.Command(name, arguments...)
	command.Env = append(os.Environ(), environment...)
	command.Stdout, command.Stderr = os.Stdout, os.Stderr
	if err := command.Run(); err != nil {
		return fmt.Errorf("%s: %w", strings.Join(append([]string{name}, arguments...), " "), err)
	}
	return nil
}
