package slurm

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os/user"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// filter selects rows. An empty list allows every value.
type filter struct {
	ids, users, names, states, accounts, hosts []string
	mine, onlyActive                           bool
	// principal is that of the caller, if users contains the calling user and a job needs it.
	principal string
	// expand gives each item a row, even if it has never started.
	expand bool
	// known contains the jobs that the queue has returned.
	known []*pb.Status
}

func allows(list []string, value string) bool { return len(list) == 0 || slices.Contains(list, value) }

// define adds the options that squeue, sacct and scancel have in common. The arguments are those that differ.
func (f *filter) define(set *pflag.FlagSet, states, statesLetter, hostsLetter string) {
	set.StringSliceVarP(&f.users, "user", "u", nil, "select the jobs of these users")
	set.StringSliceVarP(&f.accounts, "account", "A", nil, "select the jobs of these groups")
	set.StringSliceVarP(&f.states, states, statesLetter, nil, "select jobs in these states")
	set.FuncP("nodelist", hostsLetter, "select jobs on these hosts", flags.Into(&f.hosts, expandHosts))
	defineChoice(set, "clusters", "M", "clusters", "all", clusterName)
}

// defineNames adds the option of squeue and sacct for a list of names. That of scancel takes one name.
func (f *filter) defineNames(set *pflag.FlagSet, letter string) {
	set.StringSliceVarP(&f.names, "name", letter, nil, "select jobs with these names")
}

func (f *filter) allowsItem(r row, selections []batchjobs.Selection) bool {
	return !(f.onlyActive && r.item.State.Ended()) && allows(f.states, stateCodes[r.state()]) &&
		(len(f.ids) == 0 || slices.ContainsFunc(selections, func(s batchjobs.Selection) bool { return s.Selects(r.Status, r.item) })) &&
		(len(f.hosts) == 0 || !r.waits() && slices.ContainsFunc(r.item.Tasks, func(t *pb.Task) bool { return allows(f.hosts, t.Host) }))
}

// rows returns the selected rows. Unknown jobs have none.
func (f *filter) rows(ctx context.Context, c batchjobs.Client) (rows []row, err error) {
	if err := f.normalize(); err != nil {
		return nil, err
	}
	f.hosts = hostnames.Listed(ctx, c.Leader, f.hosts...)
	jobs, selections, err := f.jobs(ctx, c)
	if err == nil {
		err = f.addPrincipal(ctx, c, jobs)
	}
	f.known = jobs
	for _, status := range jobs {
		waiting, canceled := row{Status: status}, row{Status: status}
		if !f.allowsOwner(waiting) || !allows(f.names, waiting.name()) || !allows(f.accounts, waiting.account()) {
			continue
		}
		for item := range status.AllItems() {
			switch r := (row{Status: status, item: item}); {
			case !f.allowsItem(r, selections[status]):
			case f.expand || item.Attempts > 0 || status.Job.GetArray() == "":
				rows = append(rows, r)
			case r.waits():
				waiting.include(item)
			default:
				canceled.include(item)
			}
		}
		rows = append(rows, slices.DeleteFunc([]row{canceled, waiting}, func(r row) bool { return r.item == nil })...)
	}
	return rows, err
}

// unknown returns the IDs that name no job or item. Call rows first.
func (f *filter) unknown() []string {
	return slices.DeleteFunc(slices.Clone(f.ids), func(id string) bool {
		selection, _ := batchjobs.ParseSelection(id) // rows has parsed it.
		return slices.ContainsFunc(f.known, selection.Matches)
	})
}

// normalize converts the states to their codes and the IDs of users to their names, and adds the calling user.
func (f *filter) normalize() error {
	for i, state := range f.states {
		state = strings.ToUpper(state)
		if f.states[i] = cmp.Or(stateCodes[state], state); state != "ALL" && !slices.Contains(slices.Collect(maps.Values(stateCodes)), f.states[i]) {
			return fmt.Errorf("the state %s is not supported", state)
		}
	}
	if slices.Contains(f.states, "ALL") {
		f.states = nil
	}
	for i, id := range f.users {
		if _, err := strconv.ParseUint(id, 10, 32); err != nil {
			continue
		}
		if account, err := user.LookupId(id); err == nil {
			f.users[i] = account.Username
		} else if _, err := user.Lookup(id); err != nil {
			return fmt.Errorf("no user on this host has the ID %s; use the user's name", id)
		}
	}
	if !f.mine {
		return nil
	}
	caller, err := user.Current()
	if err == nil {
		f.users = append(f.users, caller.Username)
	}
	return err
}

// addPrincipal extends the selection of the calling user to the jobs in images. They have no Unix user, and belong to their submitter.
func (f *filter) addPrincipal(ctx context.Context, c batchjobs.Client, jobs []*pb.Status) error {
	caller, err := user.Current()
	selected := err == nil && slices.Contains(f.users, caller.Username)
	if !selected || !slices.ContainsFunc(jobs, func(j *pb.Status) bool { return j.Job.GetUser() == "" && j.Principal != "" }) {
		return nil
	}
	var own struct{ Principal string }
	err = c.Leader.Get(ctx, "/rights?grants=true", &own)
	f.principal = own.Principal
	return err
}

func (f *filter) allowsOwner(r row) bool {
	return allows(f.users, r.owner()) || r.Job.GetUser() == "" && f.principal != "" && r.Principal == f.principal
}

func (f *filter) jobs(ctx context.Context, c batchjobs.Client) (jobs []*pb.Status, selections map[*pb.Status][]batchjobs.Selection, err error) {
	if len(f.ids) == 0 {
		jobs, err = c.Jobs(ctx, f.onlyActive, true)
		return jobs, nil, err
	}
	byID, selections := map[uint32][]batchjobs.Selection{}, map[*pb.Status][]batchjobs.Selection{}
	for _, id := range f.ids {
		selection, err := batchjobs.ParseSelection(id)
		if err != nil {
			return nil, nil, err
		}
		byID[selection.ID] = append(byID[selection.ID], selection)
	}
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		// The ID can be the number of an item. Such a number is higher than the ID of its job, so a selected job is already in the list.
		if at := slices.IndexFunc(jobs, func(j *pb.Status) bool { return hasNumber(j, id) }); at >= 0 {
			selections[jobs[at]] = append(selections[jobs[at]], byID[id]...)
		} else if status, err := c.Job(ctx, id, true); err == nil {
			jobs, selections[status] = append(jobs, status), byID[id]
		} else if !cli.IsNotFound(err) {
			return nil, nil, err
		}
	}
	return jobs, selections, nil
}

func hasNumber(status *pb.Status, number uint32) bool {
	count := status.Waiting + status.Running + status.Succeeded + status.Failed + status.Canceled
	return status.FirstNumber != 0 && number >= status.FirstNumber && number-status.FirstNumber < count
}

// find returns the rows for a command that has no arguments.
func (f *filter) find(call invocation) ([]row, error) {
	if len(call.args) > 0 {
		return nil, fmt.Errorf("unexpected argument %q", call.args[0])
	}
	c, err := call.client()
	if err != nil {
		return nil, err
	}
	return f.rows(call.Context(), c)
}
