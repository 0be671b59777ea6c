package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/version"
)

// platforms are the targets of a release. Those other than Linux only get the client commands.
var platforms = []struct{ system, architecture string }{
	{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "amd64"}, {"darwin", "arm64"}, {"windows", "amd64"},
}

// checksumsFile lists the other files of a release, in the format of sha256sum.
const checksumsFile = "SHA256SUMS"

// release is the build of one commit. Its files only depend on that commit and on the version of Go.
type release struct {
	commit string
	date   time.Time
	// work contains intermediate files, and files those of the release.
	work, files string
}

// makeRelease builds the release of the current commit. It changes the directory and the environment of the process.
func makeRelease(dir string) error {
	dir, err := outputDirectory(dir)
	if err != nil {
		return err
	}
	r, err := currentCommit()
	if err != nil {
		return err
	}
	if r.work, err = os.MkdirTemp("", "troupe-release-"); err != nil {
		return err
	}
	defer os.RemoveAll(r.work)
	r.files = filepath.Join(r.work, "files")
	if err := os.Mkdir(r.files, 0o755); err != nil {
		return err
	}
	if err := r.enterSource(); err != nil {
		return err
	}
	if err := r.build(); err != nil {
		return err
	}
	return publish(r.files, dir)
}

// currentCommit returns the release of HEAD, or an error if the work tree differs from it.
func currentCommit() (release, error) {
	changes, err := git("status", "--porcelain", "--untracked-files=no")
	if err != nil {
		return release{}, err
	}
	if len(changes) > 0 {
		return release{}, fmt.Errorf("a release is built from a commit; commit or stash these changes:\n%s", bytes.TrimRight(changes, "\n"))
	}
	head, err := git("log", "-1", "--no-show-signature", "--format=%H %ct")
	if err != nil {
		return release{}, err
	}
	commit, date, _ := strings.Cut(strings.TrimSpace(string(head)), " ")
	seconds, err := strconv.ParseInt(date, 10, 64)
	return release{commit: commit, date: time.Unix(seconds, 0).UTC()}, err
}

func git(arguments ...string) ([]byte, error) {
	var messages bytes.Buffer
	command := exec.Command("git", arguments...)
	command.Stderr = &messages
	output, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("git %s: %w: %s", strings.Join(arguments, " "), err, bytes.TrimSpace(messages.Bytes()))
	}
	return output, nil
}

// enterSource continues in a copy of the commit. The work tree can have untracked files, and its modes depend on the
// user's umask.
func (r release) enterSource() error {
	archive, err := git("-c", "core.autocrlf=false", "archive", "--format=tar", r.commit)
	if err != nil {
		return err
	}
	source := filepath.Join(r.work, "source")
	if err := extract(archive, source); err != nil {
		return fmt.Errorf("copy the source: %w", err)
	}
	if err := os.Setenv("SOURCE_DATE_EPOCH", fmt.Sprint(r.date.Unix())); err != nil {
		return err
	}
	return os.Chdir(source)
}

// path returns the path of a file of the release.
func (r release) path(suffix string) string {
	return filepath.Join(r.files, "troupe_"+version.Number+"_"+suffix)
}

func (r release) build() error {
	// The toolchain's own record of the commit would depend on the tags and the kind of the clone.
	const cli = "github.com/troupe-project/troupe/cmd/internal/cli"
	linker := fmt.Sprintf("-ldflags=-s -w -X %s.releaseCommit=%s -X %[1]s.releaseTime=%[3]s", cli, r.commit, r.date.Format(time.RFC3339))
	var linux []program
	var binaries []string
	for _, platform := range platforms {
		name := platform.system + "_" + platform.architecture
		p := program{architecture: platform.architecture, path: filepath.Join(r.work, name, "troupe"), version: version.Number}
		write, ending := writeTarGz, ".tar.gz"
		if platform.system == "windows" {
			p.path, write, ending = p.path+".exe", writeZip, ".zip"
		}
		if err := p.build(platform.system, "-trimpath", "-buildvcs=false", linker); err != nil {
			return err
		}
		members := []member{{filepath.Base(p.path), p.path, 0o755}, {"LICENSES.txt", p.copyright(), 0o644}}
		if err := writeFile(r.path(name+ending), write, members, r.date); err != nil {
			return err
		}
		binaries = append(binaries, p.path)
		if platform.system == "linux" {
			linux, binaries = append(linux, p), append(binaries, p.gpus())
		}
	}
	for _, kind := range []string{"deb", "rpm"} {
		if err := writePackages(r.files, kind, linux); err != nil {
			return err
		}
	}
	if err := r.writeImage(linux); err != nil {
		return err
	}
	return r.writeSBOM(r.path("sbom.cdx.json"), binaries)
}

// writeImage writes the image as one file.
func (r release) writeImage(programs []program) error {
	roots, layout := filepath.Join(r.work, "roots.pem"), filepath.Join(r.work, "image")
	if err := os.WriteFile(roots, mozillaRoots(), 0o644); err != nil {
		return err
	}
	if err := writeImage(layout, programs, roots); err != nil {
		return err
	}
	members, err := membersOf(layout)
	if err != nil {
		return err
	}
	return writeFile(r.path("image.tar"), writeTar, members, r.date)
}

// publish copies the files of a directory to dir, and then writes their checksums. Other files in dir remain.
func publish(from, dir string) error {
	files, err := membersOf(from)
	if err != nil {
		return err
	}
	var sums bytes.Buffer
	for _, file := range files {
		content, err := os.ReadFile(file.path)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, file.name), content, 0o644); err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(content), file.name)
	}
	if err := os.WriteFile(filepath.Join(dir, checksumsFile), sums.Bytes(), 0o644); err != nil {
		return err
	}
	fmt.Printf("created release %s in %s:\n%s", version.Number, dir, &sums)
	return nil
}
