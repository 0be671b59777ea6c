package hosts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/consent"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// This file has the checks before a removal. It also moves the volumes, because the check and the move use the same command.

// check returns an error if the removal can't succeed. It warns of the data and domains that would be left behind, and reports whether
// there are any.
func (r *removal) check(ctx context.Context) (leavesSomething bool, err error) {
	h := r.leaving
	switch {
	case len(r.staying) == 0:
		return false, cli.Refused(fmt.Errorf("%s is the only host, so nothing can move; to end the cluster, run `sudo apt-get remove troupe` there", h))
	case r.lost && (h.master.GetPresent() || h.agent.GetActive()):
		return false, cli.Refused(fmt.Errorf("%s is connected to the cluster; leave out --lost", h))
	case !r.lost && h.agentID != "" && h.agent == nil:
		return false, cli.Refused(fmt.Errorf("the agent of %s isn't registered, so its volumes can't move; start troupe-agent there, or add --lost to leave them behind", h))
	}
	if err := r.checkMasters(ctx); err != nil || h.agentID == "" {
		return false, err
	}
	marathon, err := apps.Reach(ctx, r.marathon, r.leader)
	if err != nil {
		return false, err
	}
	defined, err := marathon.Apps(ctx, marathonapi.EmbedTasks)
	if err != nil {
		return false, err
	}
	hosted, err := r.hostedVolumes(ctx)
	if err != nil {
		return false, err
	}
	warnings := append(r.domainWarnings(ctx, marathon, defined), r.dataWarnings(hosted)...)
	if r.lost {
		return r.warn(warnings), nil
	}
	paths, err := r.pathWarnings(ctx, defined)
	if err == nil && len(paths) > 0 && !r.mayLeavePaths {
		r.warn(paths)
		return false, cli.Refused(fmt.Errorf("apps or jobs would continue without their data in paths of %s; copy it to the other hosts, and add --host_paths_copied", h))
	}
	if err == nil {
		err = errors.Join(r.moveVolumes(ctx, "--check"), r.checkInstances(ctx, marathon))
	}
	return err == nil && r.warn(append(warnings, paths...)), err
}

// dataWarnings names the volumes that the removal erases, and the writers that it can't stop. It sets r.onlyHere.
func (r *removal) dataWarnings(hosted []volumes.Hosted) (warnings []string) {
	h := r.leaving
	for _, volume := range hosted {
		switch {
		case r.lost && volume.IsOnlyCopy():
			r.onlyHere = append(r.onlyHere, volume.LeftOn(h.String()))
		case r.deleteData && volume.IsOnlyCopy():
			warnings = append(warnings, fmt.Sprintf("--delete_data erases the former copy of %s on %s after its move", volume.Name, h))
		case r.deleteData:
			warnings = append(warnings, fmt.Sprintf("--delete_data erases %v on %s; `troupe volume backup %s FILE` saves its files", volume, h, volume.Name))
		}
	}
	if r.lost {
		warnings = append(warnings, fmt.Sprintf("switch %s off, and keep it off. Until it reaches a master again, its apps accept writes in addition to their replacements", h))
	}
	return warnings
}

func (r *removal) warn(warnings []string) bool {
	for _, warning := range warnings {
		fmt.Fprintln(r.notes, "warning: "+cli.Printable(warning))
	}
	return len(warnings) > 0
}

// checkMasters chooses the hosts that get a master. It connects to all hosts that the removal needs: those that get or lose a master, and
// the one that revokes the leaving host.
func (r *removal) checkMasters(ctx context.Context) (err error) {
	masters, wanted := where(r.staying, (*host).hasMaster), wantedMasters(len(r.staying))
	absent := where(masters, func(h *host) bool { return !h.isFollowing() })
	if len(absent) > 0 && (r.leaving.hasMaster() && !r.lost || wanted == 1) {
		return cli.Refused(fmt.Errorf("the master on %s isn't ready; start it, complete it with `troupe host add`, or remove its host with --lost", names(absent)))
	}
	if r.promoted, err = r.choosePromoted(ctx, r.staying, wanted-len(masters)); err != nil {
		return err
	}
	if wanted == 1 && len(masters) > 1 {
		_, err = r.choose(ctx, masters, nil)
	} else if len(masters) > 0 {
		_, err = r.connectToMaster(ctx, masters)
	}
	return err
}

// hostedVolumes returns all volumes on the leaving host.
func (r *removal) hostedVolumes(ctx context.Context) ([]volumes.Hosted, error) {
	known, err := volumes.ByAgent(ctx, r.marathon, r.leader)
	return volumes.WithOthers(known[r.leaving.agentID], r.leaving.agent.GetTotalResources()), err
}

// onlyCopies returns the volumes on the leaving host whose data exists nowhere else.
func (r *removal) onlyCopies(ctx context.Context) ([]volumes.Hosted, error) {
	hosted, err := r.hostedVolumes(ctx)
	return where(hosted, volumes.Hosted.IsOnlyCopy), err
}

// deleteFormerCopies deletes the generations whose files --delete_data erases, so that Marathon no longer lists them.
func (r *removal) deleteFormerCopies(ctx context.Context) error {
	if !r.deleteData || r.leaving.agentID == "" {
		return nil
	}
	hosted, err := r.hostedVolumes(ctx)
	if err != nil {
		return err
	}
	marathon, err := apps.Reach(ctx, r.marathon, r.leader)
	if err != nil {
		return err
	}
	for _, volume := range where(hosted, func(v volumes.Hosted) bool { return !v.IsOnlyCopy() }) {
		r.report("%s: deleting the volume %v", r.leaving, volume)
		if _, err := marathon.DeleteVolume(consent.Deleting(ctx, volume.Name), volume.Name); err != nil && !cli.IsNotFound(err) {
			return err
		}
	}
	return nil
}

// moveVolumes runs `troupe volume move` for all volumes of the host. Marathon chooses the new hosts.
func (r *removal) moveVolumes(ctx context.Context, flags ...string) error {
	left, err := r.onlyCopies(ctx)
	if err != nil || len(left) == 0 {
		return err
	}
	if fixed := where(left, func(v volumes.Hosted) bool { return !v.IsMovable() }); len(fixed) > 0 {
		return cli.Refused(fmt.Errorf("only the current copies of named volumes can move, but %s also has %s; save the data that you need, and delete these volumes",
			r.leaving, names(fixed)))
	}
	line := append([]string{"volume", "move"}, flags...)
	for _, volume := range left {
		line = append(line, volume.Name)
	}
	return r.troupe(ctx, line...)
}

// awaitSwitches waits for the moves of an interrupted call. Their volumes are already listed on the new host, but the leaving host must
// still record the switch on its disk.
func (r *removal) awaitSwitches(ctx context.Context) error {
	return eventually(ctx, func() error {
		marathon, err := apps.Reach(ctx, r.marathon, r.leader)
		if err != nil {
			return err
		}
		all, err := marathon.Volumes(ctx)
		if i := slices.IndexFunc(all, func(v marathonapi.Volume) bool { return v.Move != nil && v.Move.State == "switching" }); i >= 0 {
			return fmt.Errorf("the move of %s isn't complete: %s", cli.Printable(all[i].Name), cli.Printable(all[i].Move.Text))
		}
		return err
	})
}

// checkInstances returns an error if Marathon knows that an instance can't move, or if the other agents lack the room for all.
func (r *removal) checkInstances(ctx context.Context, marathon marathonapi.Client) error {
	found, err := marathon.Moves(ctx, []string{r.leaving.agentID})
	if err != nil {
		return err
	}
	listed, err := r.leader.MasterCall(ctx, masterv1.Call_GET_TASKS)
	if err != nil {
		return err
	}
	var problems []error
	var demands []demand
	for _, move := range found.Moves {
		if move.State == "blocked" || move.State == "movable" && move.Reason != "" {
			problems = append(problems, fmt.Errorf("%s; add a host, or change the app", apps.DescribeMove(move)))
		} else if move.State == "movable" || move.State == "pinned" {
			demands = append(demands, demandOf(move, listed.GetGetTasks().GetTasks()))
		}
	}
	var free []preflight.Demand
	for _, h := range where(r.staying, func(h *host) bool { return h.agentState() == "active" }) {
		left := func(name string) float64 {
			return cli.Capacity(h.agent.GetTotalResources(), name) - cli.Capacity(h.agent.GetAllocatedResources(), name)
		}
		free = append(free, preflight.Demand{CPUs: left("cpus"), Mem: left("mem")})
	}
	for _, d := range withoutRoom(demands, free) {
		problems = append(problems, fmt.Errorf("no other host has room for an instance of %s, with %s CPUs and %s; add a host, or scale apps down",
			cli.Printable(d.app), cli.Number(d.CPUs), cli.Megabytes(d.Mem)))
	}
	if len(problems) > 0 {
		return cli.Refused(errors.Join(problems...))
	}
	return nil
}

// demand contains the resources of an instance.
type demand struct {
	app string
	preflight.Demand
}

func demandOf(move *pb.Move, tasks []*mesos.Task) demand {
	d := demand{app: move.AppId}
	for _, task := range tasks {
		if strings.HasPrefix(task.GetTaskId().GetValue()+".", move.TaskId+".") { // An instance of a pod has several tasks.
			d.CPUs += cli.Scalar(task.GetResources(), "cpus")
			d.Mem += cli.Scalar(task.GetResources(), "mem")
		}
	}
	return d
}

// withoutRoom places the largest demands first, and returns the demands that fit on no host. It modifies both arguments.
func withoutRoom(demands []demand, free []preflight.Demand) []demand {
	slices.SortStableFunc(demands, func(a, b demand) int { return cmp.Or(cmp.Compare(b.Mem, a.Mem), cmp.Compare(b.CPUs, a.CPUs)) })
	var unplaced []demand
	for _, d := range demands {
		if i := slices.IndexFunc(free, d.Within); i >= 0 {
			free[i].CPUs, free[i].Mem = free[i].CPUs-d.CPUs, free[i].Mem-d.Mem
		} else {
			unplaced = append(unplaced, d)
		}
	}
	return unplaced
}

// domainWarnings names the domains of apps that this computer resolves to the leaving host.
func (r *removal) domainWarnings(ctx context.Context, marathon marathonapi.Client, defined []marathonapi.App) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, 2*cli.ToolTimeout)
	defer cancel()
	own := []string{r.leaving.address}
	if m := r.leaving.machine; m != nil {
		own = slices.Concat(own, m.addresses)
	}
	if r.leaving.destination != "" {
		name, _ := (&remote.Host{Destination: r.leaving.destination}).Hostname(ctx) // After an error, only the public address of a host behind NAT is missed.
		public, _ := net.DefaultResolver.LookupHost(ctx, name)
		own = append(own, public...)
	}
	for _, app := range defined {
		if app.Labels[pb.DomainLabel] != "" { // A list of apps lacks their domains.
			app, _ = marathon.App(ctx, app.GetId(), marathonapi.EmbedDomains) // The app may have been deleted.
		}
		for _, domain := range app.Domains {
			addresses, _ := net.DefaultResolver.LookupHost(ctx, domain.Name) // The domain may not be in DNS yet.
			if i := slices.IndexFunc(addresses, func(address string) bool { return slices.Contains(own, address) }); i >= 0 {
				warnings = append(warnings, fmt.Sprintf("the domain %s points to %s (%s); change its DNS records to the other hosts", domain.Name, r.leaving, addresses[i]))
			}
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}

// listPathsWithData prints the lines of $paths that are files, or folders with content.
const listPathsWithData = `
printf '%s\n' "$paths" | while IFS= read -r path; do
	if [ -f "$path" ] || [ -d "$path" -a -n "$(ls -A "$path" 2> /dev/null | head -n 1)" ]; then printf '%s\n' "$path"; fi
done`

// pathWarnings names the paths of the leaving host that apps or jobs write to, and that have data. It sets r.writtenPaths.
func (r *removal) pathWarnings(ctx context.Context, defined []marathonapi.App) (warnings []string, err error) {
	scheduled, err := jobs.All(ctx, r.chronos)
	if err != nil {
		return nil, err
	}
	var paths []string
	writers := map[string][]string{}
	note := func(writer, path, mode string) {
		if strings.HasPrefix(path, "/") && mode != "RO" {
			paths, writers[path] = append(paths, path), append(writers[path], writer)
		}
	}
	for _, app := range defined {
		for _, mount := range app.GetContainer().GetVolumes() {
			note(app.GetId(), mount.GetHostPath(), mount.GetMode())
		}
	}
	for _, job := range scheduled {
		for _, mount := range job.GetContainer().GetVolumes() {
			note("the job "+job.GetName(), mount.GetHostPath(), fmt.Sprint(mount.GetMode()))
		}
	}
	slices.Sort(paths)
	if r.writtenPaths = slices.Compact(paths); len(paths) == 0 {
		return nil, nil
	}
	output, err := r.leaving.machine.Run(ctx, listPathsWithData, remote.Values{"paths": strings.Join(r.writtenPaths, "\n")})
	for path := range strings.Lines(output) {
		path = strings.TrimSuffix(path, "\n")
		warnings = append(warnings, fmt.Sprintf("the data in %s on %s doesn't move, and %s writes there; copy it if you need it", path, r.leaving, strings.Join(writers[path], ", ")))
	}
	return warnings, err
}
