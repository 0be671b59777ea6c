package tasks

import (
	"context"
	"path"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/sandbox"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func newFilesCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "files",
		Short: "List, print and copy files from the sandbox of a task",
	}
	command.AddCommand(newFilesListCommand(), newCatCommand(), newFilesGetCommand())
	return command
}

func newFilesListCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "ls TASK [FOLDER]",
		Short: "List files in the sandbox of a task",
		Args:  cli.Arguments(1, 2, "a task id"),
	})
	set := flags.On(command.Flags())
	framework := set.Text("framework", "", "id of the framework (default: that of the newest task with this id)")
	cli.List[*mesos.FileInfo]{
		Columns: []cli.Column[*mesos.FileInfo]{
			{Name: "MODE", Text: func(f *mesos.FileInfo) string { return sandbox.ModeOf(f).String() }},
			{Name: "USER", Text: (*mesos.FileInfo).GetUid},
			{Name: "GROUP", Wide: true, Text: (*mesos.FileInfo).GetGid},
			{Name: "SIZE", Right: true, Text: func(f *mesos.FileInfo) string { return strconv.FormatUint(f.GetSize(), 10) }},
			{Name: "CHANGED", Text: func(f *mesos.FileInfo) string {
				return time.Unix(0, f.GetMtime().GetNanoseconds()).Format(time.DateTime)
			}},
			{Name: "NAME", Text: func(f *mesos.FileInfo) string { return path.Base(f.GetPath()) }},
		},
		Message: func(f *mesos.FileInfo) proto.Message { return f },
		Fetch: func(ctx context.Context, leader cli.Endpoint, args []string) ([]*mesos.FileInfo, error) {
			box, err := sandbox.Find(ctx, leader, *framework, args[0])
			if err != nil {
				return nil, err
			}
			return sandbox.ListFolder(ctx, box.Agent, path.Join(append([]string{box.Directory}, args[1:]...)...))
		},
	}.Define(command, set)
	return command
}
