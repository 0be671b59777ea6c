package operator

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/units"
)

func newLogLevelCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "log-level [LEVEL]",
		Short: "Show or temporarily raise the log level of a master or agent",
		Long:  "Show how much the leading master, or an agent, logs in addition to --logging_level: 0 (nothing) to 3 (everything). With a level, change it temporarily.",
		Args:  cli.Arguments(0, 1, ""),
	}
	set := flags.On(command.Flags())
	daemon := defineAgentFlag(set)
	duration := set.Duration("for", 10*time.Minute, "time after which the level is reset")
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		ctx, out := command.Context(), command.OutOrStdout()
		level := uint64(0)
		if len(args) > 0 {
			var err error
			if level, err = strconv.ParseUint(args[0], 10, 32); err != nil || level > 3 {
				return cli.UsageError{Err: fmt.Errorf("level %q: expected 0 to 3", args[0])}
			}
		}
		place, err := daemon.of(ctx, leader)
		if err != nil {
			return err
		}
		if len(args) == 0 {
			var answer struct {
				Level struct{ Level int } `json:"get_logging_level"`
			}
			if err := place.Exchange(ctx, http.MethodPost, "/api/v1", strings.NewReader(`{"type":"GET_LOGGING_LEVEL"}`), &answer); err != nil {
				return err
			}
			_, err = fmt.Fprintln(out, answer.Level.Level)
			return err
		}
		call := fmt.Sprintf(`{"type":"SET_LOGGING_LEVEL","set_logging_level":{"level":%d,"duration":{"nanoseconds":%d}}}`, level, *duration)
		if err := place.Exchange(ctx, http.MethodPost, "/api/v1", strings.NewReader(call), nil); err != nil {
			return err
		}
		_, err = fmt.Fprintf(out, "%s logs at level %d for %s\n", place.Address, level, units.FormatDuration(*duration))
		return err
	})
	return command
}

// agentFlag is the flag --agent, which selects an agent instead of the leading master.
type agentFlag struct{ name *string }

func defineAgentFlag(set *flags.Set) agentFlag {
	return agentFlag{set.Text("agent", "", "id or hostname of an agent to use instead of the leading master")}
}

func (a agentFlag) of(ctx context.Context, leader cli.Endpoint) (cli.Endpoint, error) {
	if *a.name == "" {
		return leader, nil
	}
	chosen, err := agentNamed(ctx, leader, *a.name)
	if err != nil {
		return cli.Endpoint{}, err
	}
	return leader.Access.Agent(chosen.GetPid())
}

func newFlagsCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "flags [FLAG]...",
		Short: "List the flags of the leading master or an agent",
	})
	set := flags.On(command.Flags())
	daemon := defineAgentFlag(set)
	cli.List[*mesos.Flag]{
		Thing: "flag",
		Columns: []cli.Column[*mesos.Flag]{
			{Name: "FLAG", Text: (*mesos.Flag).GetName},
			{Name: "VALUE", Text: (*mesos.Flag).GetValue},
		},
		Names:   func(f *mesos.Flag) []string { return []string{f.GetName()} },
		Message: func(f *mesos.Flag) proto.Message { return f },
		Fetch: func(ctx context.Context, leader cli.Endpoint, _ []string) (list []*mesos.Flag, err error) {
			place, err := daemon.of(ctx, leader)
			if err != nil {
				return nil, err
			}
			var answer struct{ Flags map[string]string }
			err = place.Get(ctx, "/flags", &answer)
			for _, name := range slices.Sorted(maps.Keys(answer.Flags)) {
				list = append(list, &mesos.Flag{Name: &name, Value: new(answer.Flags[name])})
			}
			return list, err
		},
	}.Define(command, set)
	return command
}
