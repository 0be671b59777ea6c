package slurm

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// cancellation contains the options of scancel.
type cancellation struct {
	filter
	signal             string
	batch, full, quiet bool
}

func defineScancel(set *pflag.FlagSet) func(invocation) error {
	s := cancellation{filter: filter{onlyActive: true}, signal: "KILL"}
	s.define(set, "state", "t", "w")
	set.FuncP("name", "n", "select jobs with this name", func(name string) error { // As in Slurm, a comma is part of the name.
		if s.names = nil; name != "" {
			s.names = []string{name}
		}
		return nil
	})
	set.BoolVar(&s.mine, "me", false, "select your jobs")
	set.BoolVarP(&s.batch, "batch", "b", false, "send the signal only to the script")
	set.BoolVarP(&s.full, "full", "f", false, "send the signal also to the script and its child processes")
	set.BoolVarP(&s.quiet, "quiet", "Q", false, "don't report jobs that are unknown or have ended")
	set.FuncP("signal", "s", "signal to send to the steps instead of canceling the job", func(value string) error {
		if s.signal = signalName(value); !slices.Contains(signalNames, s.signal) {
			return errors.New("expected the name or number of a signal, such as USR1")
		}
		return nil
	})
	// Other names are refused. Jobs don't record the partition that they have named, so any name would cancel the jobs of all partitions.
	chosen := defineChoice(set, "partition", "p", "partition", partition)
	return func(call invocation) error {
		s.ids = splitIDs(call.args)
		if err := s.refuseEmpty(set, call.args); err != nil {
			return err
		}
		if !s.mine && *chosen == "" && len(slices.Concat(s.ids, s.users, s.names, s.states, s.accounts, s.hosts)) == 0 {
			return errors.New("expected IDs of jobs, or an option that selects them, such as --me")
		}
		s.mine = s.mine || len(s.ids)+len(s.users) == 0
		c, err := call.client()
		if err != nil {
			return err
		}
		rows, err := s.rows(call.Context(), c)
		if err != nil {
			return err
		}
		if s.signal != "KILL" {
			return s.send(call, rows)
		}
		if unknown := s.unknown(); len(unknown) > 0 && !s.quiet { // As in Slurm, this is no failure.
			fmt.Fprintln(call.ErrOrStderr(), "scancel: warning: no job", strings.Join(unknown, ", "))
		}
		outliveOwnJob()
		return c.ChangeEach(call.Context(), io.Discard, s.selections(rows), pb.ChangeJob_CANCEL)
	}
}

// refuseEmpty refuses a selector without a value, which is usually an unset variable of a script. It would select all jobs.
func (s *cancellation) refuseEmpty(set *pflag.FlagSet, args []string) error {
	if len(args) > 0 && len(s.ids) == 0 {
		return errors.New("the ID of a job is empty; no job was canceled")
	}
	for _, option := range []struct {
		name   string
		values []string
	}{{"user", s.users}, {"account", s.accounts}, {"name", s.names}, {"state", s.states}, {"nodelist", s.hosts}} {
		if set.Changed(option.name) && len(option.values) == 0 {
			return fmt.Errorf("option --%s is empty; no job was canceled", option.name)
		}
	}
	return nil
}

// splitIDs splits lists such as 7,8_[1,3].
func splitIDs(words []string) []string {
	return regexp.MustCompile(`(\[[^]]*]|[^,\s])+`).FindAllString(strings.Join(words, " "), -1)
}

// selections names whole jobs where possible, so that items that start in the meantime are canceled too.
func (s *cancellation) selections(rows []row) (ids []string) {
	for _, r := range slices.Backward(rows) { // Waiting items come first, or they would take the place of the canceled ones.
		if job := fmt.Sprint(r.Id); len(s.states)+len(s.hosts) == 0 && allows(s.ids, job) {
			ids = append(ids, job)
		} else {
			ids = append(ids, r.id())
		}
	}
	return slices.Compact(ids)
}

// send signals the running rows.
func (s *cancellation) send(call invocation, rows []row) (all error) {
	running := slices.DeleteFunc(rows, row.waits)
	for _, id := range s.ids {
		selection, _ := batchjobs.ParseSelection(id) // The filter has parsed it.
		if !s.quiet && !slices.ContainsFunc(running, func(r row) bool { return selection.Selects(r.Status, r.item) }) {
			all = errors.Join(all, fmt.Errorf("job %s isn't running", id))
		}
	}
	for _, r := range running {
		if !r.Job.GetFirstOnly() {
			all = errors.Join(all, fmt.Errorf("job %s has no steps, because `troupe batch submit` has created it; use `troupe exec` and kill", r.id()))
			continue
		}
		a := attemptOf(r.Status, r.item)
		for node := range r.item.Tasks {
			if s.full || !s.batch {
				all = errors.Join(all, a.signalSteps(call, node, "", s.signal))
			}
		}
		if s.full || s.batch {
			all = errors.Join(all, a.signalScript(call, s.full, s.signal))
		}
	}
	return all
}
