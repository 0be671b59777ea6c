package slurm

import (
	"cmp"
	"fmt"
	"os/user"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/rights"
)

func defineSacctmgr(set *pflag.FlagSet) func(invocation) error {
	var table accountTable
	table.define(set)
	set.BoolP("associations", "s", true, "print a line for each account")
	return func(call invocation) error {
		caller, err := user.Current()
		if err != nil {
			return err
		}
		const field = `(?:user|account|cluster)(?:%-?\d+)?,?`
		line := strings.Join(call.args, " ")
		match := regexp.MustCompile(`(?i)^(?:list|show) (?:users?|assoc|associations)(?: where)?(?: (?:user=|name=)?` + regexp.QuoteMeta(caller.Username) +
			`)?(?: withassoc)?(?: format=((?:` + field + `)+))?$`).FindStringSubmatch(line)
		if match == nil {
			return fmt.Errorf("%q is not supported; expected list user %s format=user,account", line, caller.Username)
		}
		groups, err := call.ownGroups()
		if err = cmp.Or(err, table.parse(cmp.Or(match[1], "User,Account"))); err != nil {
			return err
		}
		var rows []row
		for _, group := range groups {
			rows = append(rows, row{Status: &pb.Status{Job: &pb.Job{User: caller.Username, Group: group}}})
		}
		return table.write(call.OutOrStdout(), rows)
	}
}

// ownGroups returns the groups in which the caller can submit jobs. Of their subgroups, it has those that stored jobs use.
func (call invocation) ownGroups() (groups []string, err error) {
	c, err := call.client()
	if err != nil {
		return nil, err
	}
	var own struct{ Levels map[string]rights.Level }
	jobs, err := c.Jobs(call.Context(), false, false)
	err = cmp.Or(err, c.Leader.Get(call.Context(), "/rights?grants=true", &own))
	for group, level := range own.Levels {
		if level < rights.Deployer {
			continue
		}
		groups = append(groups, group)
		for _, status := range jobs {
			if strings.HasPrefix(status.Job.GetGroup(), strings.TrimSuffix(group, "/")+"/") {
				groups = append(groups, status.Job.Group)
			}
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups), err
}
