package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/registrar"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/secretapi"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/service"
)

// A cluster can only be restored with two things that may be outside of the masters' registry: the state of Marathon and
// Chronos, and the data key of the secrets.

// scheduler is Marathon, Chronos or the batch queue. Its Flag is its kind.
type scheduler struct{ cli.Service }

func defineSchedulers(set *flags.Set, cluster *cli.Cluster) []scheduler {
	all := []scheduler{{cli.Service{Flag: service.Marathon}}, {cli.Service{Flag: service.Chronos}}}
	for i := range all {
		all[i].Service = all[i].DefineAddress(set)
		all[i].Cluster = cluster
	}
	// The batch queue is always reached through the master.
	return append(all, scheduler{cli.Service{Flag: service.Batch, Cluster: cluster, Credential: cli.CredentialIn("BATCH_CREDENTIAL")}})
}

// addState adds the state of a scheduler that is registered but doesn't store it in the masters.
func (s scheduler) addState(ctx context.Context, backup *statestore.Backup) error {
	isMissing := func(entry *local.Entry) bool {
		registered := &local.RegisteredFramework{}
		if !strings.HasPrefix(entry.Key, "framework/") || proto.Unmarshal(entry.Value, registered) != nil || registered.UnregisteredTime != nil {
			return false
		}
		name := registered.Info.GetName()
		return service.ClaimedKind(registered.Info) == s.Flag &&
			!slices.ContainsFunc(backup.Frameworks, func(stored *local.FrameworkData) bool { return stored.Framework == name })
	}
	if !slices.ContainsFunc(backup.Entries, isMissing) {
		return nil
	}
	answer, err := s.Send(ctx, http.MethodGet, service.StatePath(s.Flag), nil)
	state := &local.FrameworkData{}
	if err == nil {
		err = codec.UnmarshalJSON(answer, state)
	}
	if err == nil && !slices.ContainsFunc(backup.Frameworks, func(stored *local.FrameworkData) bool { return stored.Framework == state.Framework }) {
		backup.Frameworks = append(backup.Frameworks, state)
	}
	if err == nil && slices.ContainsFunc(backup.Entries, isMissing) {
		err = fmt.Errorf("another framework of this kind is registered in addition to %s", cli.Printable(state.Framework))
	}
	return err
}

// warnOfKey prints a warning if the secrets in a backup would be lost with the masters' hosts.
func warnOfKey(out io.Writer, backup statestore.Backup) {
	if stored, _ := registrar.Secrets(backup.Entries); len(stored.GetSecrets()) > 0 && !stored.Key.GetExported() {
		fmt.Fprintln(out, "warning: new masters can't decrypt the secrets in this backup without their key; "+
			"run `sudo troupe secret export-key FILE` on the host of a master, and keep that file, too")
	}
}

// readDataKey reads the key for the secrets in a backup. It returns nil if there is no path, or no need for a key.
func readDataKey(path string, backup statestore.Backup) (*secretstore.Key, error) {
	if path == "" {
		return nil, nil
	}
	key, err := secretapi.ReadKey(path)
	if err != nil {
		return nil, err
	}
	stored, err := registrar.Secrets(backup.Entries)
	if err != nil || stored.Key == nil {
		return nil, err
	}
	if stored.Key.Id != key.ID() {
		return nil, fmt.Errorf("%s contains the data key %s, but the backup needs %s", path, key.ID(), stored.Key.Id)
	}
	return key, nil
}

// unlockSecrets imports the data key into a restored cluster. Without one, it warns if the masters need it.
func unlockSecrets(ctx context.Context, out io.Writer, leader cli.Endpoint, backup statestore.Backup, key *secretstore.Key) error {
	if stored, _ := registrar.Secrets(backup.Entries); stored.GetKey() == nil {
		return nil
	}
	for {
		list, err := secretapi.List(ctx, leader)
		if err == nil && key != nil {
			err = secretapi.ImportKey(ctx, leader, key)
		}
		switch {
		case err == nil && key != nil:
			fmt.Fprintf(out, "imported the data key %s\n", key.ID())
			return nil
		case err == nil && list.Problem != "":
			fmt.Fprintln(out, "warning: tasks with secrets can't start: "+cli.Printable(list.Problem))
			return nil
		case err == nil:
			return nil
		}
		// The new leader first recovers its registry.
		if cli.StatusOf(cli.ForScripts(err)) != cli.StatusUnreachable || !sleep.For(ctx, changeInterval) {
			if key == nil {
				return nil // `troupe trouble` reports a missing key.
			}
			return cli.ForScripts(errors.Join(err, errors.New("the backup is restored, but its key is not; run `troupe secret import-key FILE`")))
		}
	}
}
