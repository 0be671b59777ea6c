package migrate

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/registrar"
	"github.com/troupe-project/troupe/cluster/predecessor"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/local"
)

// found is the state of a running cluster.
type found struct {
	Version    string
	Flags      map[string]string // of the leading master
	Agents     []agent           `json:"slaves"`
	Frameworks []framework
	Leader     string

	registry *local.Registry // nil if it could not be read
	address  string          // of the leading master
}

type agent struct {
	ID, Hostname, Version, PID string

	flags map[string]string
	// trouble is the error from connecting to the agent.
	trouble error
}

type framework struct {
	ID, Name         string
	PID              string // for frameworks that use the old protocol
	Connected        bool
	Checkpoint       bool
	FailoverTimeout  float64 `json:"failover_timeout"`
	WebUI            string  `json:"webui_url"`
	Tasks, Executors []workload

	// marathon contains information about Marathon, if this is one.
	marathon *marathon
}

// workload is a running task or executor.
type workload struct {
	ID, Type   string
	ExecutorID string `json:"executor_id"`
	AgentID    string `json:"slave_id"`
	Container  struct {
		Type     string
		Mesos    struct{ Image any }
		Networks []struct{ Name string } `json:"network_infos"`
	}
}

type marathon struct {
	Version   string
	ZooKeeper struct{ ZK string } `json:"zookeeper_config"`
}

const (
	// asked is the number of agents that are queried concurrently, and patience the timeout for each.
	asked    = 32
	patience = 5 * time.Second
	// longest limits the response, and is much longer than that of Marathon.
	longest = 1 << 20
)

// readState returns the state of the leading master, given the address of any master.
func readState(ctx context.Context, master cli.Endpoint) (f *found, leader cli.Endpoint, err error) {
	f = &found{}
	if err := master.Get(ctx, "/state", f); err != nil {
		return nil, leader, err
	}
	if f.Version == "" {
		return nil, leader, fmt.Errorf("%s is not a Mesos master: its /state has no version", master.Address)
	}
	address := actors.AddressOf(f.Leader)
	if address == "" {
		return nil, leader, fmt.Errorf("master %s has no leading master", master.Address)
	}
	leader, err = master.Endpoint(address)
	f.address = leader.Address
	return f, leader, err
}

// read queries the leading master, its agents and Marathon.
func read(ctx context.Context, master cli.Endpoint) (*found, error) {
	f, leader, err := readState(ctx, master)
	if err != nil {
		return nil, err
	}
	if f.registry, err = readRegistry(ctx, leader); errors.Is(err, predecessor.ErrNoRegistry) {
		f.registry = &local.Registry{}
	} else if err != nil {
		return nil, fmt.Errorf("read the masters' state: %w", err)
	}
	var questions errgroup.Group
	questions.SetLimit(asked)
	for i := range f.Agents {
		questions.Go(func() error { f.Agents[i].ask(ctx, leader); return nil })
	}
	for i := range f.Frameworks {
		questions.Go(func() error { f.Frameworks[i].ask(ctx); return nil })
	}
	return f, questions.Wait()
}

func readRegistry(ctx context.Context, leader cli.Endpoint) (*local.Registry, error) {
	content, err := leader.Read(ctx, "/registrar(1)/registry")
	if err != nil {
		return nil, err
	}
	return predecessor.RegistryFromJSON(content)
}

func (a *agent) ask(ctx context.Context, leader cli.Endpoint) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	there, err := leader.Endpoint(actors.AddressOf(a.PID))
	if err == nil {
		answer := struct{ Flags *map[string]string }{&a.flags}
		err = there.Get(ctx, "/flags", &answer)
	}
	a.trouble = err
}

// ask determines whether the framework is Marathon. The address comes from the framework itself, so it receives no
// credentials.
func (f *framework) ask(ctx context.Context) {
	page, err := url.Parse(f.WebUI)
	if err != nil || page.Scheme == "" || !f.isCalled("marathon") {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	info := &marathon{}
	_, err = rest.Client{URL: page.JoinPath("/v2/info").String(), Limit: longest}.Call(ctx, http.MethodGet, "", nil, info)
	if err == nil && info.Version != "" {
		f.marathon = info
	}
}

func (f *framework) isCalled(name string) bool {
	return strings.Contains(strings.ToLower(f.Name), name)
}

func newRegistryCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "registry URL|DIR FILE",
		Short: "Save the state of Mesos masters for Troupe masters",
		Long: "Write the state of Mesos masters (agents, weights, quota, maintenance) to a new file, for use with " + "`troupe restore`" + `.

Mesos calls this state its registry. It is read from the leading master, or from the --work_dir of a stopped master, which is not modified.`,
		Example: `  troupe migrate registry http://mesos1:5050 registry.backup
  troupe migrate registry /var/lib/mesos registry.backup`,
		Args: cli.Arguments(2, 2, "a Mesos master or its work directory, and the file to write"),
	}
	leader := defineSource(command)
	command.RunE = func(command *cobra.Command, args []string) error {
		former, err := func() (*local.Registry, error) {
			if filepath.IsAbs(args[0]) {
				return fromWorkDir(args[0])
			}
			master, err := leader(command, args[0])
			if err != nil {
				return nil, err
			}
			// A standby master returns an empty or outdated registry.
			_, leading, err := readState(command.Context(), master)
			if err != nil {
				return nil, err
			}
			return readRegistry(command.Context(), leading)
		}()
		if err != nil {
			return cli.ForScripts(err)
		}
		if err := save(former, args[0], args[1]); err != nil {
			return err
		}
		_, err = fmt.Fprintf(command.OutOrStdout(), "%s: %s\n", args[1], describeRegistry(former))
		return err
	}
	return command
}

func fromWorkDir(folder string) (*local.Registry, error) {
	former, err := predecessor.RegistryFromLog(folder)
	switch {
	case errors.Is(err, predecessor.ErrMasterRuns):
		return nil, fmt.Errorf("%w; use the address of the leading master instead of the directory", err)
	case errors.Is(err, predecessor.ErrUndecided):
		return nil, fmt.Errorf("%w; use the directory of another master, or start the masters again and use the address of the leading one", err)
	case errors.Is(err, predecessor.ErrNoRegistry):
		return nil, fmt.Errorf("%w; use the --work_dir of a Mesos master, or the address of the leading one", err)
	}
	return former, err
}

// save writes a backup to a new file.
func save(former *local.Registry, origin, path string) error {
	entries := registrar.Entries(former)
	if err := registrar.Check(entries); err != nil {
		return err
	}
	header := &local.BackupHeader{Build: "Mesos", Node: origin, MadeNanos: time.Now().UnixNano()}
	return durable.File{Path: path, Mode: 0o600, Existing: durable.Refuse}.Stream(func(file *os.File) error {
		return statestore.WriteBackup(file, header, entries)
	})
}
