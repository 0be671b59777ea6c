package hosts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cmd/troupe/internal/remote"
	"github.com/troupe-project/troupe/cmd/troupe/internal/userfile"
	"github.com/troupe-project/troupe/messages/local"
)

// upgrade is the action of `troupe host upgrade`.
type upgrade struct {
	// given is --package.
	given    string
	packages map[*host]*remote.Package
}

func newUpgradeCommand() *cobra.Command {
	u := &upgrade{packages: map[*host]*remote.Package{}}
	command := newRollingCommand(&cobra.Command{
		Use:   "upgrade [HOST…]",
		Short: "Install another build on hosts, one at a time",
		Long: `Install another build on hosts. Their services restart, and their tasks keep running. The command first copies the package to all of them,
and saves the masters' state on this computer. On each host, it lets the steps of batch jobs finish. It skips hosts that have the package.

For a cluster that was installed by hand, name the SSH destination of each host once.`,
		Example: "  troupe host upgrade\n  troupe host upgrade root@203.0.113.1 root@203.0.113.2 root@203.0.113.3",
	}, u)
	command.Flags().StringVar(&u.given, "package", "", remote.PackageUsage)
	return command
}

func (*upgrade) kind() local.HostMaintenance_Action { return local.HostMaintenance_UPGRADE }

// concurrentCopies limits the connections, which can pass through one jump host.
const concurrentCopies = 4

// prepare copies the packages. The target consists of their digests, because builds can share a version.
func (u *upgrade) prepare(ctx context.Context, r *rolling) (string, error) {
	r.report("copying the package to %s", names(r.hosts))
	var copies errgroup.Group
	copies.SetLimit(concurrentCopies)
	copied := make([]*remote.Package, len(r.hosts))
	for i, h := range r.hosts {
		copies.Go(func() error {
			path, err := h.ssh.FindPackage(u.given)
			if err == nil {
				copied[i], err = h.ssh.CopyPackage(ctx, path)
			}
			if err == nil {
				err = copied[i].RequireVersion(ctx, "")
			}
			return err
		})
	}
	if err := copies.Wait(); err != nil {
		return "", err
	}
	var digests []string
	for i, h := range r.hosts {
		u.packages[h], digests = copied[i], append(digests, copied[i].Digest()[:12])
	}
	slices.Sort(digests)
	return "the package with the SHA-256 " + strings.Join(slices.Compact(digests), "…, ") + "…", nil
}

func (u *upgrade) isComplete(h *host, _ *local.MaintainedHost, _ string) bool {
	return u.packages[h].IsInstalled
}

func (u *upgrade) perform(ctx context.Context, r *rolling, h *host, _ *local.MaintainedHost) error {
	r.report("%s: installing", h)
	return r.retry(ctx, func() error {
		err := u.packages[h].Install(ctx)
		if err != nil && !errors.Is(err, remote.ErrConnection) {
			return permanent{fmt.Errorf("%w\nResolve this, and repeat the command. To install another package instead, run `troupe host cancel` first", err)}
		}
		u.packages[h].IsInstalled = err == nil
		return err
	})
}

// backUp saves the masters' state next to the file with the contexts. It runs before the maintenance begins, so that restoring the backup
// doesn't bring the maintenance back.
func (r *rolling) backUp(ctx context.Context) error {
	folder, err := userfile.OfContext("backups", r.hosts[0].authority)
	if err == nil {
		err = os.MkdirAll(folder, 0o700)
	}
	if err == nil {
		err = r.troupe(ctx, "backup", filepath.Join(folder, time.Now().UTC().Format("2006-01-02T150405.000")+".backup"))
	}
	if err != nil {
		return fmt.Errorf("save the masters' state: %w; no host was upgraded", err)
	}
	return nil
}
