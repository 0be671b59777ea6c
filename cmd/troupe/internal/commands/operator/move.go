package operator

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/uuid"
	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/recovery"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func newMoveCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "move FRAMEWORK",
		Short: "Move the state of Marathon or Chronos to another storage",
		Long: `Move the state of Marathon or Chronos, such as apps and tasks, to another storage: a directory, ZooKeeper, or masters with a built-in quorum.
Stop all instances of the framework first; its tasks keep running. Then start the instances with the new storage.`,
		Example: "  troupe move marathon --from=/var/lib/troupe/marathon --to=a:5050,b:5050,c:5050\n" +
			"  troupe move chronos --from=zk://zk1:2181/chronos --to=a:5050,b:5050,c:5050",
		Args: cli.Arguments(1, 1, "a framework name, such as marathon"),
	}
	set := flags.On(command.Flags())
	const forms = "directory, zk://host:port,…/path, or host:port,… of the masters"
	from := set.Text("from", "", "current storage: "+forms+", or a file from troupe backup")
	to := set.Text("to", "", "new storage: "+forms)
	force := set.Bool("force", false, "replace all existing data in the new storage")
	way := cli.DefineAccessFlags(set)
	command.RunE = func(command *cobra.Command, args []string) error {
		if *from == "" || *to == "" {
			return cli.UsageError{Err: errors.New("flags --from and --to are required")}
		}
		access, err := way.Access()
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(command.Context(), backupTimeout)
		defer cancel()
		moved, err := move(ctx, args[0], access, *from, *to, *force)
		if err != nil {
			return cli.ForScripts(err)
		}
		fmt.Fprintf(command.OutOrStdout(), "moved %d entries of %s\n", moved, args[0])
		return nil
	}
	return command
}

// unfinished marks an incomplete copy. Frameworks don't start with it.
var unfinished = &local.Entry{Key: "unfinished: move it again with --force"}

func move(ctx context.Context, framework string, access cli.Access, from, to string, force bool) (moved int, err error) {
	source, err := openMemory(ctx, framework, access, from, false)
	if err != nil {
		return 0, fmt.Errorf("--from: %w", err)
	}
	defer func() { err = errors.Join(err, source.close()) }()
	entries, err := source.kept.Fetch()
	if err != nil {
		return 0, fmt.Errorf("--from: %w", err)
	}
	if len(entries) == 0 {
		return 0, fmt.Errorf("--from=%s: no state of %s found", from, framework)
	}
	target, err := openMemory(ctx, framework, access, to, true)
	if err != nil {
		return 0, fmt.Errorf("--to: %w", err)
	}
	defer func() { err = errors.Join(err, target.close()) }()
	present, err := target.kept.Fetch()
	if err != nil {
		return 0, fmt.Errorf("--to: %w", err)
	}
	if len(present) > 0 && !force && !isCopyOf(present, entries) {
		return 0, fmt.Errorf("--to=%s already has %d entries; nothing was changed. Use --force to replace them", to, len(present))
	}
	if err := statestore.Replace(target.kept, unfinished, entries); err != nil {
		return 0, fmt.Errorf("--to: %w", err)
	}
	return len(entries), source.clear()
}

// isCopyOf reports whether a storage contains nothing except what an interrupted move of these entries has left.
func isCopyOf(present, entries []*local.Entry) bool {
	values := map[string][]byte{unfinished.Key: nil}
	for _, entry := range entries {
		values[entry.Key] = entry.Value
	}
	return !slices.ContainsFunc(present, func(entry *local.Entry) bool {
		value, known := values[entry.Key]
		return !known || !bytes.Equal(value, entry.Value)
	})
}

// memory is the storage of a framework while none of its instances is running.
type memory struct {
	kept  statestore.Store
	close func() error
	// clear deletes the data, so that no instance can continue with it.
	clear func() error
}

func openMemory(ctx context.Context, framework string, access cli.Access, place string, create bool) (*memory, error) {
	if strings.HasPrefix(place, zookeeper.Scheme) {
		return memoryInZooKeeper(ctx, place)
	}
	if strings.Contains(place, ":") {
		return memoryOfMasters(ctx, framework, access, place)
	}
	if about, err := os.Stat(place); err == nil && about.Mode().IsRegular() && !create {
		return memoryInBackup(framework, place)
	}
	if !create && !statestore.Exists(place) {
		return nil, fmt.Errorf("no state in directory %s", place)
	}
	file, err := statestore.OpenFile(place)
	if errors.Is(err, statestore.ErrInUse) {
		err = fmt.Errorf("%w; stop %s first", err, framework)
	}
	if err != nil {
		return nil, err
	}
	return &memory{kept: file, close: file.Close, clear: func() error {
		path := file.Path()
		return durable.Rename(path, filepath.Join(filepath.Dir(path), "moved."+filepath.Base(path)))
	}}, nil
}

func memoryInBackup(framework, path string) (*memory, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("open backup: %w", err)
	}
	defer file.Close()
	backup, err := statestore.ReadBackup(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	recovery.MarkBatchQueue(&backup, nil)
	kept := statestore.NewMemory()
	for _, one := range backup.Frameworks {
		if one.Framework == framework {
			err = kept.Store(one.Entries, nil)
		}
	}
	nothing := func() error { return nil }
	return &memory{kept: kept, close: nothing, clear: nothing}, err
}

func cleared(store statestore.Store) func() error {
	return func() error {
		return statestore.Replace(store, unfinished, nil)
	}
}

func memoryInZooKeeper(ctx context.Context, place string) (*memory, error) {
	ensemble, err := zookeeper.Parse(place)
	if err != nil {
		return nil, cli.UsageError{Err: err}
	}
	session, err := cli.OpenZooKeeper(ctx, ensemble)
	if err != nil {
		return nil, err
	}
	running, err := election.Count(session, ensemble)
	if running > 0 {
		err = fmt.Errorf("%d instances are running at %s; stop all of them first", running, ensemble)
	}
	var kept *statestore.ZooKeeper
	if err == nil {
		kept, err = statestore.EditZooKeeper(session, ensemble)
	}
	if err != nil {
		session.Close()
		return nil, err
	}
	store := statestore.NewLarge(kept)
	return &memory{kept: store, close: func() error { session.Close(); return nil }, clear: cleared(store)}, nil
}

// memoryOfMasters registers this program as an instance and waits until it is elected. Only the leader can access the
// data, and there is only one at a time.
func memoryOfMasters(ctx context.Context, framework string, access cli.Access, place string) (*memory, error) {
	self := uuid.NewString()
	instances := client.NewInstances(
		client.Config{Masters: cli.SplitList(place), Client: access.Client, Scheme: access.Scheme, Log: zerolog.Nop()}, framework,
		&mesos.MasterInfo{Id: &self, Pid: new("troupe-move@" + self), Ip: new(uint32(0)), Port: new(uint32(0))})
	kept, err := instances.Kept()
	if !kept {
		instances.Close()
	}
	switch {
	case errors.Is(err, io.EOF) && access.Scheme == "http": // They require TLS.
		secure, known := access.WithHostTLS(cli.SplitList(place)[0])
		if !known {
			return nil, fmt.Errorf("the masters at %s closed the connection; if they use TLS, set --ssl_ca_file and --credential", place)
		}
		return memoryOfMasters(ctx, framework, secure, place)
	case !kept:
		return nil, cmp.Or(err, client.ErrNothingKept)
	}
	ctx, leave := context.WithCancel(ctx)
	candidacy := instances.Join(ctx)
	end := func() error { leave(); return candidacy.Err() }
	for now := range candidacy.Statuses() {
		switch {
		case now.Leading:
			store := instances.Store(ctx, now.Epoch)
			return &memory{kept: store, close: end, clear: cleared(store)}, nil
		case now.Leader != nil:
			return nil, errors.Join(fmt.Errorf("%s is running at %s; stop all of its instances first. A killed instance is detected after ten seconds",
				framework, now.Leader.GetPid()), end())
		}
	}
	return nil, cmp.Or(end(), context.Cause(ctx))
}
