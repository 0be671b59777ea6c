package slurm

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os/user"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/rights"
)

// associationField matches a column of sacctmgr and sshare.
const associationField = `(?:user|account|cluster)(?:%-?\d+)?,?`

func defineSacctmgr(set *pflag.FlagSet) func(invocation) error {
	var table accountTable
	table.define(set)
	set.BoolP("associations", "s", true, "print a line for each account")
	return func(call invocation) error {
		caller, err := user.Current()
		if err != nil {
			return err
		}
		line := strings.Join(call.args, " ")
		match := regexp.MustCompile(`(?i)^(?:list|show) (?:users?|assoc|associations)(?: where)?(?: (?:user=|name=)?` + regexp.QuoteMeta(caller.Username) +
			`)?(?: withassoc)?(?: format=((?:` + associationField + `)+))?$`).FindStringSubmatch(line)
		if match == nil {
			return fmt.Errorf("%q is not supported; expected list user %s format=user,account", line, caller.Username)
		}
		rows, err := call.associations()
		if err = cmp.Or(err, table.parse(cmp.Or(match[1], "User,Account"))); err != nil {
			return err
		}
		return table.write(call.OutOrStdout(), rows)
	}
}

func defineSshare(set *pflag.FlagSet) func(invocation) error {
	var table accountTable
	table.define(set)
	set.BoolP("Users", "U", true, "print only the lines of users")
	format := set.StringP("format", "o", "Account,User", "fields: Account, Cluster or User, with optional widths as in Account%30")
	return func(call invocation) error {
		if len(call.args) > 0 {
			return fmt.Errorf("unexpected argument %q", call.args[0])
		} else if !regexp.MustCompile(`(?i)^(?:` + associationField + `)+$`).MatchString(*format) {
			return fmt.Errorf("--format=%s is not supported; expected Account, Cluster or User", *format)
		}
		rows, err := call.associations()
		if err = cmp.Or(err, table.parse(*format)); err != nil {
			return err
		}
		// The group / has no name. Snakemake would take its blank line for the only valid account.
		return table.write(call.OutOrStdout(), slices.DeleteFunc(rows, func(r row) bool { return r.account() == "" }))
	}
}

// associations returns a row for each account of the caller.
func (call invocation) associations() (rows []row, err error) {
	caller, err := user.Current()
	if err != nil {
		return nil, err
	}
	groups, err := call.ownGroups()
	for _, group := range groups {
		rows = append(rows, row{Status: &pb.Status{Job: &pb.Job{User: caller.Username, Group: group}}})
	}
	return rows, err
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

// dropForeignAccount ignores an account that is not a group of this cluster, as in a script from another site. The queue decides about all
// others, also if the master doesn't respond or belongs to Mesos.
func (r *request) dropForeignAccount(ctx context.Context, c batchjobs.Client) {
	group := path.Join("/", r.job.Group)
	if group == "/" {
		return
	}
	if rights.CheckGrant(pb.Service, group) == nil {
		var own struct {
			Levels       map[string]rights.Level
			UnknownGroup bool `json:"unknown_group"`
		}
		err := c.Leader.Get(ctx, "/rights?grants=true&group="+url.QueryEscape(group), &own)
		if err != nil || !own.UnknownGroup || own.Levels["/"] >= rights.Deployer { // A deployer of / creates the group.
			return
		}
	}
	r.ignore("--account="+r.job.Group, "the cluster has no such group")
	r.job.Group = ""
}
