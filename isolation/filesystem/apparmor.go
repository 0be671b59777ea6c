package filesystem

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/isolation/internal/apparmor"
)

// loadProfile loads the AppArmor profile for images, if the host has other profiles that could apply to their programs.
func loadProfile(ctx context.Context) error {
	loaded, _ := os.ReadFile("/sys/kernel/security/apparmor/profiles") // It is missing without AppArmor.
	if len(loaded) == 0 || slices.Contains(strings.Split(string(loaded), "\n"), apparmor.Profile+" (enforce)") {
		return nil
	}
	parser := exec.CommandContext(ctx, "apparmor_parser", "--replace", "--skip-cache", "--quiet")
	parser.Stdin = strings.NewReader(apparmor.Policy)
	if output, err := parser.CombinedOutput(); err != nil {
		return fmt.Errorf("%w %s", err, bytes.TrimSpace(output))
	}
	return nil
}
