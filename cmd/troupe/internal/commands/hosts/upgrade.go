package hosts

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/secretapi"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/local"
)

// upgrade is the action of `troupe host upgrade`.
type upgrade struct {
	// file is the value of --package.
	file string
}

func newUpgradeCommand(others Commands) *cobra.Command {
	u := &upgrade{}
	command := newRollingCommand(others, &cobra.Command{
		Use:   "upgrade [HOST…]",
		Short: "Install another build on hosts, one at a time",
		Long: `Install another build on hosts. Their services restart, and their tasks keep running. The command first copies the package to all of them,
and saves the masters' state on this computer. On each host, it lets the steps of batch jobs finish. It skips hosts that have the package.

For a cluster that was installed by hand, name the SSH destination of each host once.`,
		Example: "  troupe host upgrade\n  troupe host upgrade root@203.0.113.1 root@203.0.113.2 root@203.0.113.3",
	}, u)
	command.Flags().StringVar(&u.file, "package", "", remote.PackageUsage)
	return command
}

func (*upgrade) kind() local.HostMaintenance_Action { return local.HostMaintenance_UPGRADE }

// prepare copies the packages. The target consists of their digests, because builds can share a version.
func (u *upgrade) prepare(ctx context.Context, r *rolling) (string, error) {
	r.report("copying the package to %s", names(r.hosts))
	var machines []*machine
	for _, h := range r.hosts {
		machines = append(machines, h.machine)
	}
	if err := onEach(machines, func(m *machine) error {
		path, err := m.FindPackage(u.file)
		if err != nil {
			return err
		}
		return m.copyPackage(ctx, path, "")
	}); err != nil {
		return "", err
	}
	var digests []string
	for _, m := range machines {
		digests = append(digests, m.copied.Digest()[:12])
	}
	slices.Sort(digests)
	return "the package with the SHA-256 " + strings.Join(slices.Compact(digests), "…, ") + "…", nil
}

func (u *upgrade) isComplete(h *host, _ *local.MaintainedHost, _ string) bool {
	return h.machine.copied.IsInstalled
}

func (u *upgrade) perform(ctx context.Context, r *rolling, h *host, _ *local.MaintainedHost) error {
	r.report("%s: installing", h)
	return r.retry(ctx, func() error {
		err := h.machine.copied.Install(ctx)
		if err != nil && !errors.Is(err, remote.ErrConnection) {
			return permanent{fmt.Errorf("%w\nResolve this, and repeat the command. To install another package instead, run `troupe host cancel` first", err)}
		}
		h.machine.copied.IsInstalled = err == nil
		return err
	})
}

// backUp saves the masters' state next to the file with the contexts. It runs before the maintenance begins, so that restoring the backup
// doesn't bring the maintenance back.
func (r *rolling) backUp(ctx context.Context) error {
	folder, err := cli.OfContext("backups", r.hosts[0].authority)
	if err == nil {
		err = durable.MkdirAll(folder, 0o700)
	}
	if err == nil {
		err = r.troupe(ctx, "backup", filepath.Join(folder, time.Now().UTC().Format("2006-01-02T150405.000")+".backup"))
	}
	if err != nil {
		return fmt.Errorf("save the masters' state: %w; no host was upgraded", err)
	}
	return nil
}

// remindOfDataKey prints a reminder unless an operator has the data key. A cluster without secrets gets some with the next change of a
// Compose service that has a password.
func (r *rolling) remindOfDataKey(ctx context.Context) {
	var storage *local.SecretStorage
	if s, err := r.find(ctx); err == nil {
		storage, _ = secretapi.Storage(ctx, s.leader) // After an error, a needless reminder does no harm.
	}
	if !storage.GetKeyExported() {
		r.report("passwords from .env files are stored as secrets, which a backup can't restore without the data key; " +
			"save that key once: troupe secret export-key data.key")
	}
}
