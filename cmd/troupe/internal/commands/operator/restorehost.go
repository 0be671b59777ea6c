package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/actors/registrar"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
)

// A single master and its schedulers each store their state in a local directory, and have no API to replace that state. `troupe restore
// --kit` therefore runs on their host, stops the troupe-* services, and replaces the files.

// hostService is a troupe-* service with the state of the master or of a framework.
type hostService struct {
	unit, framework, workDir string
	active                   bool
	// isRemote is true if the service stores its state in a quorum or in ZooKeeper instead of workDir.
	isRemote bool
}

// singleMaster contains the services of this host.
type singleMaster struct {
	master     hostService
	schedulers []hostService
}

func systemctl(args ...string) error {
	if output, err := exec.Command("systemctl", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, output)
	}
	return nil
}

// findService reads the configuration of a daemon. It ignores errors in the file, which the daemon itself reports.
func findService(daemon, framework, workDir string) hostService {
	set := flags.On(pflag.NewFlagSet(daemon, pflag.ContinueOnError))
	set.PathVar(&workDir, "work_dir", "")
	remoteFlags := []string{"masters", "zk", "zk_hosts"}
	for _, name := range remoteFlags {
		set.String(name, "", "")
	}
	_ = set.ReadConfig(filepath.Join(filepath.Dir(cli.HostClusterFile), daemon+".yaml"))
	unit := "troupe-" + daemon
	return hostService{
		unit: unit, framework: framework, workDir: workDir, active: systemctl("--quiet", "is-active", unit) == nil,
		isRemote: slices.ContainsFunc(remoteFlags, set.Changed),
	}
}

// findSingleMaster returns nil unless this host runs a single master, and the user may change its services.
func findSingleMaster() *singleMaster {
	if os.Geteuid() != 0 {
		return nil
	}
	s := &singleMaster{master: findService("master", "", cli.WorkDir)}
	if !s.master.active || s.master.isRemote {
		return nil
	}
	for _, names := range [][2]string{{"marathon", "marathon"}, {"chronos", "chronos"}, {"batch", batch.Service}} {
		if one := findService(names[0], names[1], "/var/lib/troupe/"+names[0]); !one.isRemote {
			s.schedulers = append(s.schedulers, one)
		}
	}
	return s
}

// errNoQuorum refuses a cluster whose state can be replaced neither through a quorum nor in the files of this host.
var errNoQuorum = cli.Refused(errors.New("--kit requires masters with a built-in quorum, and the level admin in /; " +
	"for a single troupe-master, run the command with sudo on its host"))

// read returns the state of the cluster. It returns errNoQuorum unless the leader is the master on this host.
func (s *singleMaster) read(ctx context.Context, leader cli.Endpoint) (statestore.Backup, error) {
	ctx, cancel := context.WithTimeout(ctx, mastersTimeout)
	defer cancel()
	content, err := leader.Open(ctx, http.MethodGet, "/registry/backup", nil)
	if err != nil {
		return statestore.Backup{}, err
	}
	defer content.Close()
	state, err := statestore.ReadBackup(content)
	if err != nil {
		return state, err
	}
	stored, err := statestore.FetchCopy(s.master.workDir)
	if err != nil {
		return state, err
	}
	if !slices.Equal(agentKeys(stored), agentKeys(state.Entries)) { // IDs of agents are unique across clusters.
		return state, errNoQuorum
	}
	for _, one := range s.schedulers {
		if !statestore.Exists(one.workDir) {
			continue
		}
		entries, err := statestore.FetchCopy(one.workDir)
		if err != nil {
			return state, fmt.Errorf("%s: %w", one.unit, err)
		}
		state.Frameworks = append(state.Frameworks, &local.FrameworkData{Framework: one.framework, Entries: entries})
	}
	return state, nil
}

func agentKeys(entries []*local.Entry) (keys []string) {
	for _, entry := range entries {
		if strings.HasPrefix(entry.Key, "agent/") {
			keys = append(keys, entry.Key)
		}
	}
	slices.Sort(keys)
	return keys
}

// check returns an error if no service of this host would read the state of a framework.
func (s *singleMaster) check(state statestore.Backup) error {
	for _, saved := range state.Frameworks {
		if len(saved.Entries) > 0 && !slices.ContainsFunc(s.schedulers, func(one hostService) bool { return one.framework == saved.Framework }) {
			return cli.Refused(fmt.Errorf("only masters with a built-in quorum can store the saved state of %s; run `sudo troupe invite --master` first",
				cli.Printable(saved.Framework)))
		}
	}
	return nil
}

// replace writes a state into the files of the services, and restarts the services. The former files are kept. The master's file is
// written last, because its state tells a repeated command that the state is restored.
func (s *singleMaster) replace(state statestore.Backup) (err error) {
	units := []string{s.master.unit}
	for _, one := range s.schedulers {
		if one.active {
			units = append(units, one.unit)
		}
	}
	defer func() { err = errors.Join(err, systemctl(append([]string{"start"}, units...)...)) }()
	if err := systemctl(append([]string{"stop"}, units...)...); err != nil {
		return err
	}
	for _, one := range s.schedulers {
		var entries []*local.Entry
		if at := slices.IndexFunc(state.Frameworks, func(saved *local.FrameworkData) bool { return saved.Framework == one.framework }); at >= 0 {
			entries = state.Frameworks[at].Entries
		} else if !statestore.Exists(one.workDir) {
			continue
		}
		if err := one.write(unfinished, entries); err != nil {
			return err
		}
	}
	return s.master.write(registrar.RestoreMarker(), state.Entries)
}

func (s hostService) write(marker *local.Entry, entries []*local.Entry) error {
	if err := statestore.RewriteFile(s.workDir, func(store statestore.Store) error { return statestore.Replace(store, marker, entries) }); err != nil {
		return fmt.Errorf("write the state of %s: %w", s.unit, err)
	}
	return nil
}
