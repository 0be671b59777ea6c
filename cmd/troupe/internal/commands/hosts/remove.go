package hosts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/configfile"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/secretapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/consent"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	"github.com/troupe-project/troupe/messages/consequence"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

func newRemoveCommand(others Commands) *cobra.Command {
	command := &cobra.Command{
		Use:   "remove HOST",
		Short: "Move everything from a host to the others, and uninstall Troupe there",
		Long: `Remove a host from its cluster. The command first checks that the host's instances and volumes have another place, and changes nothing
otherwise. It names data in paths of the host, and domains that point to it; on a terminal, it then asks. In a script or with --yes, such
data requires --host_paths_copied.

It moves the volumes and instances, hands over the master, revokes the host, and uninstalls Troupe. An app with a volume pauses during the
end of its move. The cluster keeps three masters if it still has three hosts, and otherwise one.

With --lost, the command removes a host that is permanently down. Its volumes are left behind, which a script must accept
with --accept. If the host returns, it stops its tasks when it reaches a master, and keeps their files.`,
		Example: "  troupe host remove host1",
		Args:    cli.Arguments(1, 1, "a name from `troupe host list`, or an SSH destination"),
	}
	set := flags.On(command.Flags())
	lost := set.Bool("lost", false, "remove a host that is permanently down, without connecting to it")
	deleteData := set.Bool("delete_data", false, "also delete the files of volumes, sandboxes and backups on the host")
	yes := set.BoolP("yes", "y", false, "don't ask before domains are left behind, or before --delete_data erases files")
	user := consent.Define(set)
	copied := set.Bool("host_paths_copied", false, "confirm that you have copied the data that apps and jobs write to paths of the host")
	atCluster(command, others, func(ctx context.Context, c *cluster, args []string) error {
		if *lost && *deleteData {
			return cli.UsageError{Err: errors.New("--lost and --delete_data can't be used together")}
		}
		defer target.Announce(c.notes)()
		r := &removal{cluster: c, user: user, lost: *lost, deleteData: *deleteData}
		r.mayLeavePaths = *copied || !*yes && terminal.IsAttended()
		if err := r.findHost(ctx, args[0]); err != nil {
			return err
		}
		if r.lost && r.leaving.isRemoved {
			r.report("%s is already removed from the cluster", r.leaving)
			return nil
		}
		leavesSomething, err := r.check(ctx)
		if err != nil {
			return fmt.Errorf("%w\nNothing was changed", err)
		}
		if err := r.user.Require(r.onlyHere); err != nil {
			return err
		}
		if leavesSomething && !*yes && r.onlyHere == nil {
			if err := terminal.Confirm("Remove " + r.leaving.String() + " anyway?"); err != nil {
				return err
			}
		}
		return r.run(ctx)
	})
	return command
}

// removal is one call of `troupe host remove`.
type removal struct {
	*cluster
	lost, deleteData bool
	// mayLeavePaths is set if the user has confirmed that data in paths of the host stays behind, or will be asked.
	mayLeavePaths bool
	user          *consent.Consent
	// onlyHere are the consequences of leaving a lost host, and writtenPaths the paths of hosts that apps or jobs write to.
	onlyHere     []*consequence.Consequence
	writtenPaths []string

	servers
	// leaving has neither an agent nor a master if an earlier call has removed them.
	leaving *host
	staying []*host
	// promoted are the staying hosts that get a master.
	promoted []*host
}

// findHost sets r.leaving and r.staying. Without --lost, it also connects to the leaving host.
func (r *removal) findHost(ctx context.Context, word string) error {
	servers, all, err := r.listSettled(ctx)
	if r.servers = servers; err != nil {
		return err
	}
	known, err := readDestinations(all[0].authority)
	if err != nil {
		return err
	}
	stored, err := storedMaintenance(ctx, r.leader)
	if err != nil {
		return err
	}
	former := formerHosts(all, known, stored)
	if r.leaving, err = hostNamed(all, word); r.leaving == nil && err == nil {
		r.leaving, err = hostNamed(former, word)
	}
	switch h := r.leaving; {
	case err != nil:
	case r.lost && h == nil:
		err = cli.NotFound(fmt.Errorf("host %s not found; the hosts are %s", cli.Printable(word), names(all)))
	case r.lost:
	case h == nil || h.destination == "":
		r.leaving, err = r.identify(ctx, slices.Concat(all, former), word)
	case slices.Contains(former, h):
		var m *machine
		if m, err = r.inspect(ctx, h.destination); err == nil && m.is(h) { // Otherwise Troupe is already uninstalled there.
			h.machine = m
		}
	default:
		err = r.connect(ctx, h)
	}
	r.staying = where(all, func(h *host) bool { return h != r.leaving })
	return withConnectionAdvice(err, r.leaving)
}

// withConnectionAdvice adds the next step to the error of a failed login. h is nil if the user's argument names no known host.
func withConnectionAdvice(err error, h *host) error {
	switch {
	case !errors.Is(err, remote.ErrConnection):
		return err
	case h != nil && h.isRemoved:
		return fmt.Errorf("%w\n%s is already removed from the cluster. If Troupe is still installed there, repeat the command when the host is reachable", err, h)
	}
	return fmt.Errorf("%w\nName a host from `troupe host list` or its SSH destination. If the host is permanently down, add --lost", err)
}

// formerHosts returns the hosts that the masters no longer list, but that the saved destinations or an unfinished removal contain.
// stored can be nil.
func formerHosts(all []*host, known destinations, stored *local.HostMaintenance) (former []*host) {
	if stored.GetAction() == local.HostMaintenance_REMOVE {
		for _, h := range stored.GetHosts() {
			known[h.Name] = login{Name: cmp.Or(known[h.Name].Name, h.Name), Destination: known[h.Name].Destination}
		}
	}
	for address, saved := range known {
		if !slices.ContainsFunc(all, func(h *host) bool { return h.address == address }) {
			former = append(former, &host{address: address, name: saved.Name, destination: saved.Destination, authority: all[0].authority, isRemoved: saved.Removed})
		}
	}
	return former
}

// run removes the host. Each step checks whether it is still needed, so that the command can be repeated.
func (r *removal) run(ctx context.Context) error {
	h, record := r.leaving, r.newMaintenance()
	if err := record.begin(ctx, local.HostMaintenance_REMOVE, "", h); err != nil {
		return err
	}
	advance := func(phase local.MaintainedHost_Phase) func(context.Context) error {
		return func(ctx context.Context) error { return record.advance(ctx, h, &local.MaintainedHost{Phase: phase}) }
	}
	for _, step := range []func(context.Context) error{
		advance(local.MaintainedHost_PREPARING), r.evacuate, r.deleteFormerCopies, r.handOver, r.removeAgent, r.revoke, r.uninstall,
		advance(local.MaintainedHost_DONE),
	} {
		if err := step(ctx); err != nil {
			return fmt.Errorf("%w\nThe removal of %s is incomplete. Repeat the command to continue, or end it with `troupe host cancel`", err, h)
		}
	}
	r.report("%s was removed; the cluster has the hosts %s, with masters on %s", h, names(r.staying), names(where(r.staying, (*host).hasMaster)))
	return nil
}

// evacuate moves the volumes and then the instances of a host, and drains its agent.
func (r *removal) evacuate(ctx context.Context) error {
	if r.lost || r.leaving.agentID == "" {
		return nil
	}
	var accepted []string // The check has required the user's confirmation for those with data.
	for _, at := range r.writtenPaths {
		accepted = append(accepted, "--accept="+consequence.LeaveData+":"+path.Clean(at))
	}
	if err := r.moveVolumes(ctx, accepted...); err != nil {
		return err
	}
	if err := r.awaitSwitches(ctx); err != nil {
		return err
	}
	r.report("%s: moving its instances", r.leaving)
	if err := r.troupe(ctx, "drain", "--move", r.leaving.agentID); err != nil {
		return err
	}
	left, err := r.onlyCopies(ctx)
	if err == nil && len(left) > 0 {
		err = fmt.Errorf("%s still has the volumes %s", r.leaving, names(left))
	}
	return err
}

// refresh updates the states of the hosts, and the contexts.
func (r *removal) refresh(ctx context.Context) error {
	return eventually(ctx, func() error {
		servers, all, err := r.list(ctx)
		if err != nil {
			return err
		}
		r.servers = servers
		for _, h := range append(slices.Clone(r.staying), r.leaving) {
			h.master = h.in(all).master
		}
		return updateContexts(all)
	})
}

// handOver removes the leaving host's master, and gives the staying hosts the right number of masters. Before a master is removed, the
// others get its images.
func (r *removal) handOver(ctx context.Context) error {
	if err := r.refresh(ctx); err != nil { // An interrupted call may have added a master that the contexts lack.
		return err
	}
	if r.lost { // The lost master would count as a failed member while new ones are added.
		if err := r.removeMaster(ctx); err != nil {
			return err
		}
	}
	if len(r.promoted) > 0 {
		inviter, err := r.connectToMaster(ctx, append(slices.Clone(r.staying), r.leaving))
		if err == nil {
			err = r.promote(ctx, inviter, r.promoted)
		}
		if err = errors.Join(err, r.refresh(ctx)); err != nil {
			return err
		}
	}
	if err := r.copyImages(ctx); err != nil {
		return err
	}
	if err := r.removeMaster(ctx); err != nil {
		return err
	}
	leader, err := r.awaitSecrets(ctx)
	if err != nil {
		return err
	}
	for _, h := range r.staying {
		if h != leader && wantedMasters(len(r.staying)) == 1 && (h.hasMaster() || h.machine != nil && h.machine.hasKey) {
			if err := errors.Join(r.connect(ctx, leader), r.connect(ctx, h)); err != nil {
				return err
			}
			if err := r.demote(ctx, leader, h); err != nil {
				return err
			}
		}
	}
	return r.refresh(ctx)
}

// copyImages makes each staying master fetch all pushed images. A push guarantees only that a majority has them.
func (r *removal) copyImages(ctx context.Context) error {
	defer cli.ShowActivity(func() string { return "copying images between the masters" })()
	for _, h := range where(r.staying, (*host).isFollowing) {
		if err := imageapi.CopyTo(ctx, r.leader, cli.Endpoint{Access: r.leader.Access, Address: h.master.Address}); err != nil {
			return err
		}
	}
	return nil
}

// removeMaster removes the host's master from the quorum. A leader hands over first.
func (r *removal) removeMaster(ctx context.Context) error {
	if !r.leaving.hasMaster() {
		return nil
	}
	r.report("%s: removing its master", r.leaving)
	if err := r.quiet().troupe(ctx, "masters", "remove", r.leaving.master.Address); err != nil {
		return err
	}
	return r.refresh(ctx)
}

// awaitSecrets waits until the master of a staying host leads and can read the secrets, and returns that host. Only then may other hosts
// lose their keys.
func (r *removal) awaitSecrets(ctx context.Context) (leader *host, err error) {
	err = eventually(ctx, func() error {
		if err := r.refresh(ctx); err != nil {
			return err
		}
		i := slices.IndexFunc(r.staying, func(h *host) bool { return h.master.GetLeading() })
		if i < 0 || r.leaving.hasMaster() {
			return errors.New("no master on another host has taken over; `troupe trouble` shows why")
		}
		leader = r.staying[i]
		list, err := secretapi.List(ctx, cli.Endpoint{Access: r.leader.Access, Address: leader.master.Address})
		if err == nil && list.Problem != "" {
			return fmt.Errorf("the master on %s can't read the secrets, so %s keeps its keys: %s", leader, r.leaving, cli.Printable(list.Problem))
		}
		return err
	})
	return leader, err
}

// removeAgent marks the drained or lost agent as gone, and stops the host's services.
func (r *removal) removeAgent(ctx context.Context) error {
	if h := r.leaving; h.agentID != "" {
		call := &masterv1.Call{Type: masterv1.Call_MARK_AGENT_GONE.Enum(), MarkAgentGone: &masterv1.Call_MarkAgentGone{AgentId: &mesos.AgentID{Value: &h.agentID}}}
		if err := eventually(ctx, func() error { return r.leader.Call(ctx, call, nil) }); err != nil {
			return err
		}
	}
	if r.leaving.machine == nil {
		return nil
	}
	_, err := r.leaving.machine.Change(ctx, stopMaster+"systemctl --quiet disable --now troupe-lb troupe-dns troupe-agent", nil)
	return err
}

// revoke revokes the host's credentials, and stops the cluster from reporting the host's services as missing.
func (r *removal) revoke(ctx context.Context) error {
	master, err := r.connectToMaster(ctx, r.staying)
	if err != nil {
		return err
	}
	values := remote.Values{"host": cmp.Or(r.leaving.record.GetName(), r.leaving.address)}
	output, err := master.machine.Run(ctx, `troupe revoke --removed -- "$host" 2>&1`, values)
	if err != nil {
		return fmt.Errorf("revoke the credentials on %w", err)
	}
	if r.lost { // The output names the keys that stay on the host. Without --lost, the next step deletes them.
		fmt.Fprint(r.out, output)
	}
	r.forget(ctx, r.leaving.address, r.leaving.name)
	return nil
}

// uninstall removes the package, and all files that would lead a later installation to this cluster. It deletes the keys last. It keeps
// the files of the user, and the keys of earlier clusters (ca.key.replaced-*), which may be the only copies.
const uninstall = dataDir + `
if command -v troupe > /dev/null; then
	data=$(data_dir agent)
	state=$(data_dir master)
	systemctl stop troupe-tasks
	for file in meta/slaves/latest meta/slaves/retired masters masters.cluster grants.json executor_key router.key; do rm -f "$data/$file"; done
	[ ! -e "$state/registry.db" ] || mv "$state/registry.db" "$state/registry.db.removed"
	if [ "$delete_data" = true ]; then
		for folder in volumes slaves meta images fetch; do rm -rf --one-file-system "$data/$folder"; done
		rm -rf "$state/backups" "$state/pushed-images" "$state"/quorum.removed-* "$state/registry.db.removed" "$state"/registry-of-single-master-*
	fi
	case $format in
	deb) DEBIAN_FRONTEND=noninteractive apt-get --yes -qq -o DPkg::Lock::Timeout=300 purge troupe > /dev/null ;;
	rpm) rpm --erase troupe ;;
	esac
	echo "$data"
fi
rm -rf "$cache" /var/lib/troupe-lb
cd /etc/troupe
rm -f credential reader lb-credential cluster.yaml name ./*.access.yaml ./*.shared.yaml
for file in host.crt host.key host.pem hosts joined revoked invitations public-addresses ca.key ca.crt; do rm -f "ssl/$file"; done
for file in *.yaml; do # until 0.4.0, these files also had the other layers
	[ ! -f "$file" ] || sed -i -e '/^# Access from other hosts/,/^# End of the access/d' -e "/$mark\$/d" "$file"
done
find /etc/troupe -depth -empty -delete`

func (r *removal) uninstall(ctx context.Context) error {
	h := r.leaving
	if h.machine != nil {
		r.report("%s: uninstalling Troupe", h)
		values := remote.Values{"delete_data": fmt.Sprint(r.deleteData), "format": h.machine.Format, "cache": remote.CacheDir, "mark": configfile.SharedMark}
		data, err := h.machine.Change(ctx, uninstall, values)
		if err != nil {
			return fmt.Errorf("uninstall the package on %w", err)
		}
		if !r.deleteData && data != "" {
			r.printOutput(h.machine, "the files of its volumes stay in "+data)
		}
	}
	if slices.ContainsFunc(r.staying, func(other *host) bool { return other.address == h.address }) {
		return nil // The saved destination is that of the other host.
	}
	return changeDestinations(h.authority, func(known destinations) {
		known[h.address] = login{Name: h.name, Destination: h.destination, Removed: true}
	})
}
