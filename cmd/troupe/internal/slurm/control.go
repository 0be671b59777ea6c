package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/batchjobs"
	pb "github.com/troupe-project/troupe/messages/batch"
)

func defineScancel(set *pflag.FlagSet) func(invocation) error {
	f := filter{onlyActive: true}
	set.StringSliceVarP(&f.users, "user", "u", nil, "cancel the jobs of these users")
	set.StringSliceVarP(&f.names, "name", "n", nil, "cancel your jobs with these names")
	set.BoolVar(&f.mine, "me", false, "cancel your jobs")
	return func(call invocation) error {
		ids, filters := call.args, f.mine || len(f.users)+len(f.names) > 0
		if filters == (len(ids) > 0) {
			return errors.New("expected either IDs of jobs, or --me, --user or --name")
		}
		c, err := call.client()
		if err != nil {
			return err
		}
		if filters {
			f.mine = f.mine || len(f.users) == 0
			rows, err := f.rows(call.Context(), c)
			if err != nil {
				return err
			}
			for _, r := range rows {
				ids = append(ids, fmt.Sprint(r.Id))
			}
		}
		return c.ChangeEach(call.Context(), io.Discard, slices.Compact(ids), pb.ChangeJob_CANCEL)
	}
}

func defineScontrol(*pflag.FlagSet) func(invocation) error {
	return func(call invocation) error {
		words := append(slices.Clone(call.args), "", "", "")
		switch {
		case words[0] == "requeue" && len(call.args) > 1:
			c, err := call.client()
			if err != nil {
				return err
			}
			return c.ChangeEach(call.Context(), io.Discard, call.args[1:], pb.ChangeJob_REQUEUE)
		case words[0] != "show" || len(call.args) > 3:
		case words[1] == "hostnames" || words[1] == "hostname":
			list := cmp.Or(words[2], os.Getenv("SLURM_JOB_NODELIST"))
			if list == "" || strings.Contains(list, "[") {
				return errors.New("expected hosts that are separated by commas, as in SLURM_JOB_NODELIST")
			}
			_, err := fmt.Fprintln(call.OutOrStdout(), strings.ReplaceAll(list, ",", "\n"))
			return err
		case words[1] == "job" && words[2] != "":
			return showJob(invocation{Command: call.Command}, words[2])
		}
		return fmt.Errorf("%q is not supported; expected requeue ID, show job ID or show hostnames", strings.Join(call.args, " "))
	}
}

func showJob(call invocation, id string) error {
	rows, err := (&filter{ids: []string{id}}).find(call)
	if len(rows) == 0 {
		return cmp.Or(err, fmt.Errorf("no batch job %s", id))
	}
	for _, r := range rows {
		_, err = fmt.Fprintf(call.OutOrStdout(), "JobId=%s JobName=%s\n   JobState=%s Reason=%s ExitCode=%s\n   RunTime=%s TimeLimit=%s\n   NodeList=%s NumNodes=%d\n   WorkDir=%s\n\n",
			r.id(), cli.Printable(r.Job.GetName()), r.state(), r.reason(), r.exitCode(), durationText(batchjobs.Elapsed(r.item), false), r.limit(false),
			cli.Printable(r.hostsOr("(null)")), r.Job.GetTasks(), cli.Printable(r.Job.GetDirectory()))
	}
	return err
}
