package operator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/roleapi"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
)

// role is a role with its quota.
type role struct {
	*mesos.Role
	quota *quotav1.QuotaConfig
}

func newRolesCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "roles [ROLE]...",
		Short: "List roles with their weights, quotas and resources",
		Long:  "List roles with their frameworks, weights, allocated and offered resources, and quotas: all of them, or those with these names.",
	})
	set := flags.On(command.Flags())
	amount := cli.Amounts(role.GetResources)
	cli.List[role]{
		Thing: "role",
		Columns: []cli.Column[role]{
			{Name: "ROLE", Text: func(r role) string { return r.GetName() }},
			{Name: "WEIGHT", Right: true, Text: func(r role) string { return cli.Number(r.GetWeight()) }},
			{Name: "FRAMEWORKS", Right: true, Text: func(r role) string { return strconv.Itoa(len(r.GetFrameworks())) }},
			{Name: "CPUS", Right: true, Text: amount("cpus", cli.Number)},
			{Name: "MEM", Right: true, Text: amount("mem", cli.Megabytes)},
			{Name: "DISK", Right: true, Text: amount("disk", cli.Megabytes)},
			{Name: "GPUS", Right: true, Wide: true, Text: amount("gpus", cli.Number)},
			{Name: "GUARANTEE", Text: func(r role) string { return roleapi.Scalars(r.quota.GetGuarantees()) }},
			{Name: "LIMIT", Text: func(r role) string { return roleapi.Scalars(r.quota.GetLimits()) }},
		},
		Names:   func(r role) []string { return []string{r.GetName()} },
		Message: func(r role) proto.Message { return r.Role },
		Fetch: func(ctx context.Context, leader cli.Endpoint, _ []string) ([]role, error) {
			answer, err := leader.MasterCall(ctx, masterv1.Call_GET_ROLES)
			if err != nil {
				return nil, err
			}
			quotas, err := roleapi.QuotasByRole(ctx, leader)
			var found []role
			for _, r := range answer.GetGetRoles().GetRoles() {
				found = append(found, role{r, quotas[r.GetName()]})
			}
			slices.SortFunc(found, func(a, b role) int { return cli.Natural(a.GetName(), b.GetName()) })
			return found, err
		},
	}.Define(command, set)
	return command
}

func newWeightsCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "weights",
		Short: "List and change weights of roles",
		Long:  "List the weights of roles. A role with weight 2 gets twice the resources of a role with the default weight 1.",
	})
	cli.List[*mesos.WeightInfo]{
		Columns: []cli.Column[*mesos.WeightInfo]{
			{Name: "ROLE", Text: (*mesos.WeightInfo).GetRole},
			{Name: "WEIGHT", Right: true, Text: func(w *mesos.WeightInfo) string { return cli.Number(w.GetWeight()) }},
		},
		Message: func(w *mesos.WeightInfo) proto.Message { return w },
		Fetch: func(ctx context.Context, leader cli.Endpoint, _ []string) ([]*mesos.WeightInfo, error) {
			answer, err := leader.MasterCall(ctx, masterv1.Call_GET_WEIGHTS)
			all := answer.GetGetWeights().GetWeightInfos()
			slices.SortFunc(all, func(a, b *mesos.WeightInfo) int { return cli.Natural(a.GetRole(), b.GetRole()) })
			return all, err
		},
	}.Define(command, flags.On(command.Flags()))
	command.AddCommand(newWeightsSetCommand())
	return command
}

// splitLists splits lists such as eng=2,ops=3.
func splitLists(args []string) []string {
	var all []string
	for _, arg := range args {
		members := strings.Split(arg, ",")
		if slices.ContainsFunc(members, func(member string) bool { return !strings.Contains(member, "=") }) {
			members = []string{arg} // The comma is part of a role's name.
		}
		all = append(all, members...)
	}
	return all
}

func newWeightsSetCommand() *cobra.Command {
	command := &cobra.Command{
		Use:     "set ROLE=WEIGHT...",
		Short:   "Set the weights of roles",
		Example: "  troupe weights set eng=2 eng/dev=0.5",
		Args:    cli.Arguments(1, cli.Any, "roles with weights, as in eng=2"),
	}
	cli.AtLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		var weights []*mesos.WeightInfo
		for _, arg := range splitLists(args) {
			i := strings.LastIndexByte(arg, '=')
			weight, err := strconv.ParseFloat(arg[i+1:], 64)
			if i <= 0 || err != nil || !(weight > 0) {
				return cli.UsageError{Err: fmt.Errorf("%q: expected a role and a weight above 0, as in eng=2", arg)}
			}
			weights = append(weights, &mesos.WeightInfo{Role: new(arg[:i]), Weight: &weight})
		}
		return roleapi.UpdateWeights(command.Context(), leader, weights...)
	})
	return command
}

func newQuotaCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "quota",
		Short: "List and change quotas of roles",
	})
	cli.List[*quotav1.QuotaConfig]{
		Columns: []cli.Column[*quotav1.QuotaConfig]{
			{Name: "ROLE", Text: (*quotav1.QuotaConfig).GetRole},
			{Name: "GUARANTEE", Text: func(q *quotav1.QuotaConfig) string { return roleapi.Scalars(q.GetGuarantees()) }},
			{Name: "LIMIT", Text: func(q *quotav1.QuotaConfig) string { return roleapi.Scalars(q.GetLimits()) }},
		},
		Message: func(q *quotav1.QuotaConfig) proto.Message { return q },
		Fetch: func(ctx context.Context, leader cli.Endpoint, _ []string) ([]*quotav1.QuotaConfig, error) {
			quotas, err := roleapi.QuotasByRole(ctx, leader)
			byRole := func(a, b *quotav1.QuotaConfig) int { return cli.Natural(a.GetRole(), b.GetRole()) }
			return slices.SortedFunc(maps.Values(quotas), byRole), err
		},
	}.Define(command, flags.On(command.Flags()))
	command.AddCommand(newQuotaSetCommand(), newQuotaRemoveCommand())
	return command
}

func newQuotaSetCommand() *cobra.Command {
	command := &cobra.Command{
		Use:     "set ROLE",
		Short:   "Set the guarantee and limit of a role",
		Long:    "Set the guarantee and limit of a role. Without a flag, the value is kept; an empty value removes it.",
		Example: "  troupe quota set eng --guarantee='cpus:4;mem:8192' --limit='cpus:10'",
		Args:    cli.Arguments(1, 1, "a role"),
	}
	set := flags.On(command.Flags())
	guarantee := set.Text("guarantee", "", "resources guaranteed to the role, such as cpus:4;mem:8192")
	limit := set.Text("limit", "", "maximum resources for the role, such as cpus:10")
	force := set.Bool("force", false, "set the quota even if it exceeds the cluster's resources or the role's usage exceeds it")
	cli.AtLeader(command, set, roleNames, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		if !set.Changed("guarantee") && !set.Changed("limit") {
			return cli.UsageError{Err: fmt.Errorf("flag --guarantee or --limit is required")}
		}
		quotas, err := roleapi.QuotasByRole(command.Context(), leader)
		if err != nil {
			return err
		}
		quota := &quotav1.QuotaConfig{Role: &args[0], Guarantees: quotas[args[0]].GetGuarantees(), Limits: quotas[args[0]].GetLimits()}
		if set.Changed("guarantee") {
			if quota.Guarantees, err = roleapi.ParseScalars("guarantee", *guarantee); err != nil {
				return err
			}
		}
		if set.Changed("limit") {
			if quota.Limits, err = roleapi.ParseScalars("limit", *limit); err != nil {
				return err
			}
		}
		if err := roleapi.UpdateQuota(command.Context(), leader, *force, quota); err != nil {
			return err
		}
		_, err = fmt.Fprintf(command.OutOrStdout(), "quota of role %s: guarantee %s, limit %s\n", cli.Printable(args[0]),
			cmp.Or(roleapi.Scalars(quota.Guarantees), "none"), cmp.Or(roleapi.Scalars(quota.Limits), "none"))
		return err
	})
	return command
}

func newQuotaRemoveCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "remove ROLE...",
		Short: "Remove the quotas of roles",
		Args:  cli.Arguments(1, cli.Any, "roles"),
	}
	cli.AtLeader(command, flags.On(command.Flags()), roleNames, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		var none []*quotav1.QuotaConfig
		for _, role := range args {
			none = append(none, &quotav1.QuotaConfig{Role: &role})
		}
		return roleapi.UpdateQuota(command.Context(), leader, false, none...)
	})
	return command
}

// roleNames are for shell completion.
func roleNames(ctx context.Context, leader cli.Endpoint) (names []string, err error) {
	answer, err := leader.MasterCall(ctx, masterv1.Call_GET_ROLES)
	for _, role := range answer.GetGetRoles().GetRoles() {
		names = append(names, role.GetName())
	}
	return names, err
}
