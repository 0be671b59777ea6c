package remote

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/version"
)

// PackageUsage describes the flag --package, whose value is the argument of FindPackage.
const PackageUsage = "package to install, or a folder with packages (default: the fitting one in dist/ or next to this program)"

// debianArchitectures are the supported architectures, by their names in uname and rpm.
var debianArchitectures = map[string]string{"x86_64": "amd64", "aarch64": "arm64"}

// architecture returns the name of the host's architecture in its packages, or an empty string if Troupe doesn't support it.
func (h *Host) architecture() string {
	name := debianArchitectures[h.Machine]
	if name != "" && h.Format == "rpm" {
		return h.Machine
	}
	return name
}

// FindPackage returns the path of the package for the host. given is a file or a folder. If given is empty, FindPackage searches dist and
// the folder of this program. If a folder has several packages, it prefers the one with the version of this program.
func (h *Host) FindPackage(given string) (string, error) {
	if h.architecture() == "" {
		return "", fmt.Errorf("%s: unsupported architecture %q; use a host with x86_64 or aarch64", h.Destination, h.Machine)
	}
	folders := []string{given}
	if given == "" {
		folders = []string{"dist"}
		if program, err := os.Executable(); err == nil {
			folders = append(folders, filepath.Dir(program))
		}
	} else if info, err := os.Stat(given); err != nil {
		return "", fmt.Errorf("flag --package: %w", err)
	} else if !info.IsDir() {
		return given, nil // CopyPackage checks it.
	}
	pattern := "troupe_%s_" + h.architecture() + ".deb"
	if h.Format == "rpm" {
		pattern = "troupe-%s-*." + h.architecture() + ".rpm"
	}
	for _, folder := range folders {
		entries, _ := os.ReadDir(folder) // The folder may not exist.
		for _, number := range []string{version.Number, "*"} {
			found := slices.DeleteFunc(slices.Clone(entries), func(entry os.DirEntry) bool {
				matches, _ := filepath.Match(fmt.Sprintf(pattern, number), entry.Name())
				return !matches
			})
			if len(found) == 1 {
				return filepath.Join(folder, found[0].Name()), nil
			} else if len(found) > 1 {
				return "", fmt.Errorf("%s has several packages for %s, such as %s and %s; choose one with --package", folder, h.Destination, found[0].Name(), found[1].Name())
			}
		}
	}
	return "", fmt.Errorf("%s needs a package %s, which isn't in %s; download or build it, and name it with --package",
		h.Destination, fmt.Sprintf(pattern, "*"), strings.Join(folders, " or "))
}

// Package is a package that was copied to a host.
type Package struct {
	// IsInstalled is true if the host has installed the same file before, and /usr/bin/troupe hasn't changed since.
	IsInstalled bool

	host   *Host
	values Values
}

// CacheDir is the folder on each host that contains the copied package, and a record of the installed package.
const CacheDir = "/var/cache/troupe"

// InstalledVersion is a command that prints the version of the installed package, or nothing.
const InstalledVersion = `sh -c 'command -v troupe > /dev/null || exit 0
dpkg-query --show troupe 2> /dev/null | cut -f 2 | grep . || rpm --query --queryformat=%{VERSION} troupe 2> /dev/null | grep "^[0-9]" || true'`

const (
	// installation prints the record of an installed package.
	installation = `echo "$digest $(sha256sum 2> /dev/null < /usr/bin/troupe)"`

	findCopy = `
if [ "$(` + installation + `)" = "$(cat "$cache/installed" 2> /dev/null)" ]; then echo installed; elif [ -e "$file" ]; then echo copied; fi`

	receiveCopy = `
mkdir -p "$cache"
find "$cache" -type f -mmin +1440 ! -name installed -delete
part=$(mktemp "$cache/XXXXXXXX.part")
trap 'rm -f "$part"' EXIT
cat > "$part"
[ "$(sha256sum < "$part")" = "$digest  -" ] || { echo "the copy of $name is incomplete" >&2; exit 1; }
case $format in
deb) content=$(dpkg-deb --show --showformat='${Package} ${Architecture}' "$part" 2> /dev/null) || true ;;
rpm) content=$(rpm --query --package --queryformat='%{NAME} %{ARCH}' "$part" 2> /dev/null) || true ;;
esac
[ "$content" = "troupe $architecture" ] || { echo "$name isn't a .$format package of Troupe for $architecture; choose another one with --package" >&2; exit 1; }
chmod 644 "$part"
mv "$part" "$file"`

	// checkVersion compares only the version numbers, because the builds of one version have no order.
	checkVersion = `
if [ ! -e "$file" ]; then given=$(` + InstalledVersion + `)
elif [ "$format" = deb ]; then given=$(dpkg-deb --field "$file" Version)
else given=$(rpm --query --package --queryformat='%{VERSION}' "$file"); fi
for required in $required $(` + InstalledVersion + `); do
	given=${given%%[!0-9.]*} required=${required%%[!0-9.]*}
	[ "$(printf '%s\n' "$given" "$required" | sort -V | head -n 1)" = "$required" ] ||
		{ echo "$name has version $given, but the cluster or this server already has $required; choose that one with --package" >&2; exit 1; }
done`

	// The package recommends restic, which only snapshots need. A host without access to its distribution works without it.
	install = `
[ "$(` + installation + `)" != "$(cat "$cache/installed" 2> /dev/null)" ] || exit 0
case $format in
deb)
	export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
	apt() { apt-get --yes -qq -o Acquire::Retries=0 -o Acquire::http::Timeout=10 -o DPkg::Lock::Timeout=300 -o DPkg::Options::=--force-confold "$@"; }
	apt install --reinstall --no-install-recommends "$file"
	command -v restic || { apt update && apt install --no-install-recommends restic; } 2>&1 || true ;;
rpm)
	rpm --upgrade --replacepkgs --replacefiles "$file"
	command -v restic || timeout 120 dnf --assumeyes install restic 2>&1 || true ;;
esac
` + installation + ` > "$cache/installed"
rm "$file"`
)

// CopyPackage copies a package to the host's cache, and checks that the package fits the host. It skips a package that is already cached
// or installed.
func (h *Host) CopyPackage(ctx context.Context, path string) (*Package, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	sum := sha256.New()
	size, err := io.Copy(sum, file)
	if err != nil {
		return nil, err
	}
	digest := hex.EncodeToString(sum.Sum(nil))
	p := &Package{host: h, values: Values{
		"cache": CacheDir, "file": CacheDir + "/" + digest + "." + h.Format, "digest": digest,
		"name": filepath.Base(path), "format": h.Format, "architecture": h.architecture(),
	}}
	state, err := h.Run(ctx, findCopy, p.values)
	if err == nil && state == "" {
		_, err = h.call(ctx, receiveCopy, p.values, io.NewSectionReader(file, 0, size))
	}
	p.IsInstalled = state == "installed\n"
	return p, err
}

// RequireVersion returns an error if the package is older than the required version, or than the installed one. required can be empty.
func (p *Package) RequireVersion(ctx context.Context, required string) error {
	values := maps.Clone(p.values)
	values["required"] = required
	_, err := p.host.Run(ctx, checkVersion, values)
	return err
}

// Digest returns the SHA-256 of the file, in hexadecimal.
func (p *Package) Digest() string { return p.values["digest"] }

// Install installs the package, which restarts the running services. Call RequireVersion first to prevent a downgrade.
func (p *Package) Install(ctx context.Context) error {
	if p.IsInstalled {
		return nil
	}
	_, err := p.host.Change(ctx, install, p.values)
	return err
}
