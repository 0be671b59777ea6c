package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/observer"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/messages/calls"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/observation"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/units"
)

// program is a framework, whose processes the leading master reaches.
type program struct {
	master   cli.Endpoint
	id, name string
}

// process is a scheduler or an executor, as the master lists it.
type process struct {
	Host       string `json:"host"`
	AgentID    string `json:"agent_id,omitempty"`
	ExecutorID string `json:"executor_id,omitempty"`
	observer.Tree
	Error string `json:"error,omitempty"`
}

func (p process) String() string {
	if p.ExecutorID == "" {
		return "the scheduler"
	}
	return cli.Printable(fmt.Sprintf("executor %s on %s", p.ExecutorID, p.Host))
}

func findFramework(ctx context.Context, leader cli.Endpoint, name string) (program, error) {
	response, err := leader.MasterCall(ctx, masterv1.Call_GET_FRAMEWORKS)
	if err != nil {
		return program{}, err
	}
	names := func(f *masterv1.Response_GetFrameworks_Framework) []string {
		return []string{f.GetFrameworkInfo().GetId().GetValue(), f.GetFrameworkInfo().GetName()}
	}
	found, err := cli.ChooseOne("framework", response.GetGetFrameworks().GetFrameworks(), names, name)
	return program{leader, found.GetFrameworkInfo().GetId().GetValue(), name}, err
}

func (f program) processes(ctx context.Context) ([]process, error) {
	var listed struct{ Processes []process }
	err := f.master.Get(ctx, observation.Path+"?"+url.Values{"framework_id": {f.id}}.Encode(), &listed)
	switch {
	case rest.CodeOf(err) == calls.CodeUnknownPath:
		return nil, builtin.WithReason(err, "the leading master can't show the actors of frameworks; upgrade it")
	case err == nil && len(listed.Processes) == 0:
		return nil, fmt.Errorf("framework %s has no process that shows its actors; run it with driver.RunProgram of this version", f.name)
	}
	return listed.Processes, err
}

func (f program) list(ctx context.Context) (cli.Listed, error) {
	processes, err := f.processes(ctx)
	listed := cli.Listed{Objects: processes}
	var rows []row
	var notes strings.Builder
	for _, process := range processes {
		for _, row := range arrange(process.Actors) {
			row.host = process.Host
			rows, listed.Names = append(rows, row), append(listed.Names, row.Name)
		}
		if len(process.Counters) > 0 {
			fmt.Fprintf(&notes, "Counters of %s: %s\n", process, formatCounters(process.Counters))
		}
		if process.Error != "" {
			fmt.Fprintf(&notes, "The actors of %s are missing: %s.\n", process, cli.Printable(process.Error))
		} else if process.Omitted > 0 {
			fmt.Fprintf(&notes, "Not shown: %d actors of %s, whose mailboxes aren't longer.\n", process.Omitted, process)
		}
	}
	host := cli.Column[row]{Name: "HOST", Text: func(r row) string { return r.host }}
	listed.Table = func(out io.Writer) error {
		err := cli.WriteTable(out, append(slices.Clip(columns), host), rows, false)
		fmt.Fprint(out, notes.String())
		return err
	}
	return listed, err
}

func formatCounters(counters map[string]int64) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(counters)) {
		pairs = append(pairs, fmt.Sprint(cli.Printable(name), "=", counters[name]))
	}
	return strings.Join(pairs, " ")
}

// record records the current processes at the same time, each into a file of a new folder.
func (f program) record(ctx context.Context, settings recording, out, notes io.Writer) error {
	processes, err := f.processes(ctx)
	if err != nil {
		return err
	}
	if err := os.Mkdir(settings.path, 0o700); err != nil {
		return fmt.Errorf("%w; choose a new folder with --output", err)
	}
	recordings, failures := make([]recording, len(processes)), make([]error, len(processes))
	var started, running sync.WaitGroup
	for i, process := range processes {
		r := &recordings[i]
		*r = settings
		r.path = filepath.Join(settings.path, fileName(i, process))
		query := url.Values{"framework_id": {f.id}, "agent_id": {process.AgentID}, "executor_id": {process.ExecutorID}}
		started.Add(1)
		running.Go(func() {
			announce := sync.OnceFunc(started.Done)
			defer announce()
			if err := r.save(ctx, daemon{endpoint: f.master}, observation.RecordingPath, query, announce); err != nil {
				failures[i] = fmt.Errorf("%s: %w", process, err)
			}
		})
	}
	started.Wait()
	settings.announce(notes)
	running.Wait()
	var files, size int64
	for i, r := range recordings {
		r.printGaps(notes, "The recording of "+processes[i].String())
		if !r.isEmpty() {
			files, size = files+1, size+r.size
		} else if failures[i] == nil {
			fmt.Fprintf(notes, "No message of %s was recorded.\n", processes[i])
		}
	}
	if files == 0 {
		return cmp.Or(errors.Join(append(failures, os.Remove(settings.path))...), recordings[0].emptyError())
	}
	fmt.Fprintf(out, "Recorded %s of %d of %d processes in %s. Replay them in a test with replaytest.CheckProgram.\n%s\n",
		units.FormatSize(size), files, len(processes), text.ShellLine(settings.path), privacy)
	return errors.Join(failures...)
}

// fileName returns a unique name, which contains no separator from the names that a framework or an agent has chosen.
func fileName(index int, p process) string {
	if p.ExecutorID == "" {
		return "scheduler.trace"
	}
	return fmt.Sprintf("executor-%d-%.100s.trace", index, url.QueryEscape(p.Host))
}
