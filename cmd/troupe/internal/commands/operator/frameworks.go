package operator

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/resources"
)

type framework = masterv1.Response_GetFrameworks_Framework

func newFrameworksCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "frameworks [FRAMEWORK]...",
		Short: "List frameworks with their states and allocated resources",
		Long:  "List frameworks with their states and allocated resources: all of them, or those with these ids or names.",
	})
	set := flags.On(command.Flags())
	all := set.Bool("all", false, "include completed frameworks that the master still keeps")
	state := set.Text("state", "", "filter by state: "+strings.Join(frameworkStates, ", "))
	role := set.Text("role", "", "filter by role, comma-separated")
	info := func(read func(*mesos.FrameworkInfo) string) func(*framework) string {
		return func(f *framework) string { return read(f.GetFrameworkInfo()) }
	}
	allocated := cli.Amounts((*framework).GetAllocatedResources)
	cli.List[*framework]{
		Thing: "framework",
		Columns: []cli.Column[*framework]{
			{Name: "NAME", Text: info((*mesos.FrameworkInfo).GetName)},
			{Name: "STATE", State: true, Text: frameworkState},
			{Name: "ROLES", Text: func(f *framework) string { return strings.Join(f.GetFrameworkInfo().SubscribedRoles(), ",") }},
			{Name: "CPUS", Right: true, Text: allocated("cpus", cli.Number)},
			{Name: "MEM", Right: true, Text: allocated("mem", cli.Megabytes)},
			{Name: "DISK", Right: true, Wide: true, Text: allocated("disk", cli.Megabytes)},
			{Name: "GPUS", Right: true, Wide: true, Text: allocated("gpus", cli.Number)},
			{Name: "OFFERS", Right: true, Wide: true, Text: func(f *framework) string { return strconv.Itoa(len(f.GetOffers())) }},
			{Name: "FRAMEWORK ID", Text: frameworkID},
			{Name: "UP", Right: true, Wide: true, Text: func(f *framework) string { return cli.Age(float64(f.GetRegisteredTime().GetNanoseconds()) / 1e9) }},
			{Name: "USER", Wide: true, Text: info((*mesos.FrameworkInfo).GetUser)},
			{Name: "PRINCIPAL", Wide: true, Text: info((*mesos.FrameworkInfo).GetPrincipal)},
			{Name: "HOST", Wide: true, Text: info((*mesos.FrameworkInfo).GetHostname)},
			{Name: "WEB UI", Wide: true, Text: info((*mesos.FrameworkInfo).GetWebuiUrl)},
		},
		Names:   namesOfFramework,
		Message: func(f *framework) proto.Message { return f },
		Fetch: func(ctx context.Context, leader cli.Endpoint, args []string) ([]*framework, error) {
			if err := cli.CheckStates(*state, frameworkStates...); err != nil {
				return nil, err
			}
			answer, err := leader.MasterCall(ctx, masterv1.Call_GET_FRAMEWORKS)
			found := answer.GetGetFrameworks().GetFrameworks()
			if *all || len(args) > 0 || *state != "" {
				found = append(found, answer.GetGetFrameworks().GetCompletedFrameworks()...)
			}
			inState, inRole := cli.Chooser(*state), cli.Chooser(*role)
			found = slices.DeleteFunc(found, func(f *framework) bool {
				return !inState(frameworkState(f)) || !inRole(f.GetFrameworkInfo().SubscribedRoles()...)
			})
			slices.SortFunc(found, func(a, b *framework) int {
				return cmp.Or(cli.Natural(a.GetFrameworkInfo().GetName(), b.GetFrameworkInfo().GetName()), cli.Natural(frameworkID(a), frameworkID(b)))
			})
			return found, err
		},
	}.Define(command, set)
	return command
}

var frameworkStates = []string{"active", "inactive", "disconnected", "recovering", "completed"}

func frameworkID(f *framework) string { return f.GetFrameworkInfo().GetId().GetValue() }

func frameworkState(f *framework) string {
	switch {
	case f.GetUnregisteredTime().GetNanoseconds() != 0:
		return "completed"
	case f.GetRecovered():
		return "recovering"
	case !f.GetConnected():
		return "disconnected"
	case !f.GetActive():
		return "inactive"
	}
	return "active"
}

// offer is an outstanding offer.
type offer struct {
	*mesos.Offer
	to *mesos.FrameworkInfo
}

func newOffersCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "offers [OFFER]...",
		Short: "List outstanding offers",
		Long:  "List outstanding offers, which frameworks have not answered yet: all of them, or those with these ids.",
	})
	set := flags.On(command.Flags())
	to := set.Text("framework", "", "filter by framework ids or names, comma-separated")
	of := set.Text("agent", "", "filter by agent ids or hostnames, comma-separated")
	role := set.Text("role", "", "filter by role, comma-separated")
	amount := cli.Amounts(offer.GetResources)
	id := func(o offer) string { return o.GetId().GetValue() }
	cli.List[offer]{
		Thing: "offer",
		Columns: []cli.Column[offer]{
			{Name: "HOST", Text: func(o offer) string { return o.GetHostname() }},
			{Name: "FRAMEWORK", Text: func(o offer) string { return o.to.GetName() }},
			{Name: "ROLE", Text: func(o offer) string { return o.GetAllocationInfo().GetRole() }},
			{Name: "CPUS", Right: true, Text: amount("cpus", cli.Number)},
			{Name: "MEM", Right: true, Text: amount("mem", cli.Megabytes)},
			{Name: "DISK", Right: true, Text: amount("disk", cli.Megabytes)},
			{Name: "GPUS", Right: true, Wide: true, Text: amount("gpus", cli.Number)},
			{Name: "OFFER ID", Text: id},
			{Name: "FRAMEWORK ID", Wide: true, Text: func(o offer) string { return o.GetFrameworkId().GetValue() }},
			{Name: "AGENT ID", Wide: true, Text: func(o offer) string { return o.GetAgentId().GetValue() }},
			{Name: "RESOURCES", Wide: true, Text: func(o offer) string { return resources.New(o.GetResources()...).Unallocate().String() }},
		},
		Names:   func(o offer) []string { return []string{id(o)} },
		Message: func(o offer) proto.Message { return o.Offer },
		Fetch: func(ctx context.Context, leader cli.Endpoint, _ []string) ([]offer, error) {
			answer, err := leader.MasterCall(ctx, masterv1.Call_GET_FRAMEWORKS)
			var found []offer
			isTo, isOf, inRole := cli.Chooser(*to), hostnames.Chooser(ctx, leader, *of), cli.Chooser(*role)
			for _, f := range answer.GetGetFrameworks().GetFrameworks() {
				for _, o := range f.GetOffers() {
					if isTo(frameworkID(f), f.GetFrameworkInfo().GetName()) && isOf(o.GetAgentId().GetValue(), o.GetHostname()) &&
						inRole(o.GetAllocationInfo().GetRole()) {
						found = append(found, offer{o, f.GetFrameworkInfo()})
					}
				}
			}
			slices.SortFunc(found, func(a, b offer) int {
				return cmp.Or(cli.Natural(a.GetHostname(), b.GetHostname()), cli.Natural(id(a), id(b)))
			})
			return found, err
		},
	}.Define(command, set)
	return command
}
