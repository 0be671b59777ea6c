package filesystem

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/isolation/container/shim"
)

// imagePolicy defines shim.ImageProfile. It allows everything, because capabilities, namespaces and the seccomp filter limit a container.
const imagePolicy = "profile " + shim.ImageProfile + ` flags=(attach_disconnected,mediate_deleted) {
  capability, network, unix, dbus, signal, ptrace, mount, umount, pivot_root, file,
}
`

// loadProfile loads the AppArmor profile for images, if the host has other profiles that could apply to their programs.
func loadProfile(ctx context.Context) error {
	loaded, _ := os.ReadFile("/sys/kernel/security/apparmor/profiles") // It is missing without AppArmor.
	if len(loaded) == 0 || slices.Contains(strings.Split(string(loaded), "\n"), shim.ImageProfile+" (enforce)") {
		return nil
	}
	parser := exec.CommandContext(ctx, "apparmor_parser", "--replace", "--skip-cache", "--quiet")
	parser.Stdin = strings.NewReader(imagePolicy)
	if output, err := parser.CombinedOutput(); err != nil {
		return fmt.Errorf("%w %s", err, bytes.TrimSpace(output))
	}
	return nil
}
