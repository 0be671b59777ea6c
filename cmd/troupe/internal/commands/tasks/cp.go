package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/sandbox"
	"github.com/troupe-project/troupe/messages/calls"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func newCpCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "cp FILE TASK:PATH | cp TASK:PATH TO",
		Short: "Copy a file into a running task, or from it",
		Long: `Copy a file into a running task, or from it, with the permissions of the task's user. The task's image needs no program for this.

Relative paths refer to the sandbox of the task, and absolute ones to its image. If the destination is a directory, the file keeps its name.
An existing file is replaced. The copy has the mode of the original.`,
		Example: `  troupe cp nginx.conf web:/etc/nginx/nginx.conf
  troupe cp web:/var/log/app.log .
  troupe cp web:stdout web.log`,
		Args: cli.Arguments(2, 2, "a file and its destination, as in: FILE web:PATH"),
	}
	set := flags.On(command.Flags())
	framework := set.Text("framework", "", "id of the framework (default: that of the newest task with this id)")
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		fromTask, from, isFrom := inTask(args[0])
		toTask, to, isTo := inTask(args[1])
		switch {
		case isFrom == isTo:
			return cli.UsageError{Err: errors.New("expected a local path and one in a task, as in: FILE web:PATH")}
		case isTo:
			return copyTo(command.Context(), leader, *framework, toTask, args[0], to)
		case path.IsAbs(from):
			return copyFromImage(command.Context(), leader, *framework, fromTask, from, args[1])
		}
		box, err := sandbox.Find(command.Context(), leader, *framework, fromTask)
		if err != nil {
			return err
		}
		return sandbox.Fetching{Agent: box.Agent, To: args[1:]}.Named(command.Context(), path.Join(box.Directory, path.Clean("/"+from)))
	})
	return command
}

// inTask splits an argument such as web:PATH. Local paths with a colon can begin with ./
func inTask(argument string) (task, path string, ok bool) {
	if strings.HasPrefix(argument, "./") || strings.HasPrefix(argument, "../") {
		return "", "", false
	}
	task, path, ok = strings.Cut(argument, ":")
	return task, cmp.Or(path, "."), ok && task != ""
}

func copyTo(ctx context.Context, leader cli.Endpoint, framework, task, from, to string) error {
	file, err := os.Open(from)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err == nil && info.IsDir() {
		err = fmt.Errorf("%s is a directory; only files can be copied into a task", from)
	}
	if err != nil {
		return err
	}
	agent, container, err := containerOf(ctx, leader, framework, task)
	if err != nil {
		return err
	}
	query := url.Values{"container_id": {containerText(container)}, "path": {to}, "name": {filepath.Base(from)}, "mode": {strconv.FormatUint(uint64(info.Mode().Perm()), 8)}}
	var content io.Reader = file
	if info.Mode().IsRegular() && info.Size() > 0 { // The agent then notices an incomplete file.
		content = io.NewSectionReader(file, 0, info.Size())
	}
	response, err := insideAgent(ctx, agent, http.MethodPut, "/container-file?"+query.Encode(), nil, content)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

func copyFromImage(ctx context.Context, leader cli.Endpoint, framework, task, from, to string) error {
	agent, container, err := containerOf(ctx, leader, framework, task)
	if err != nil {
		return err
	}
	query := url.Values{"container_id": {containerText(container)}, "path": {from}}
	response, err := insideAgent(ctx, agent, http.MethodGet, "/container-file?"+query.Encode(), nil, nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	to = sandbox.Fetching{To: []string{to}}.Destination(path.Base(from))
	root, err := os.OpenRoot(filepath.Dir(to))
	if err != nil {
		return err
	}
	defer root.Close()
	mode, err := strconv.ParseUint(response.Header.Get("Troupe-Mode"), 8, 9)
	if err != nil {
		mode = 0o600 // The file can be a secret.
	}
	return sandbox.Replace(root, filepath.Base(to), os.FileMode(mode), func(file *os.File) error {
		_, err := io.Copy(file, response.Body)
		return err
	})
}

// containerText returns the ID of a container with those of its parents, as agents expect it in queries.
func containerText(id *mesos.ContainerID) string {
	if id.GetParent() == nil {
		return id.GetValue()
	}
	return containerText(id.Parent) + "." + id.GetValue()
}

// insideAgent sends a request about the inside of a container, and converts error responses.
func insideAgent(ctx context.Context, agent cli.Endpoint, method, path string, header http.Header, body io.Reader) (*http.Response, error) {
	response, err := builtin.Agent(agent, header).Open(ctx, method, path, body)
	switch refused := rest.Refusal(err); {
	case err == nil:
		return response, nil
	case refused == nil:
		return nil, fmt.Errorf("connect to agent %s: %w", agent.Address, err)
	case rest.CodeOf(err) == calls.CodeUnknownPath:
		return nil, fmt.Errorf("agent %s can't forward ports and copy files; upgrade it", agent.Address)
	case refused.StatusCode == http.StatusNotFound:
		return nil, cli.NotFound(errors.New(refused.Text()))
	case refused.StatusCode == http.StatusForbidden, refused.StatusCode == http.StatusUnauthorized:
		return nil, cli.Refused(errors.New(refused.Text()))
	default:
		return nil, errors.New(refused.Text())
	}
}
