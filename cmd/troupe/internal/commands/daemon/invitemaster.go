package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/backupfile"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
)

// schedulers are the daemons that run on the hosts of all masters, if the first one runs them.
var schedulers = []string{"marathon", "chronos", "batch"}

// frameworkOf returns the name with which one of the schedulers registers.
func frameworkOf(daemon string) string {
	if daemon == "batch" {
		return batch.Service
	}
	return daemon
}

// prepareForMasters moves everything that only this host stores to a quorum. It returns the daemons that new masters
// run, each with the flags that the operator has set for it here. It can be repeated after an interruption.
func prepareForMasters(ctx context.Context, ip string) (map[string][]string, error) {
	if err := beginQuorum(ctx, ip); err != nil {
		return nil, err
	}
	daemons := map[string][]string{"master": operatorFlags("master")}
	for _, name := range schedulers {
		set := operatorFlags(name)
		if slices.ContainsFunc(set, selectsStorage) {
			continue
		}
		used := isService("is-active", "troupe-"+name) || isService("is-enabled", "troupe-"+name)
		if err := moveToMasters(ctx, name, used); err != nil {
			return nil, err
		}
		if used {
			daemons[name] = set
		}
	}
	return daemons, nil
}

// selectsStorage reports whether a flag gives a scheduler other state than that of an instance without flags.
func selectsStorage(flag string) bool {
	return slices.Contains([]string{"master", "work_dir", "zk", "zk_hosts", "framework_name", "mesos_framework_name"}, flag)
}

// beginQuorum moves the registry of a single master to a quorum, of which this master is the first member.
func beginQuorum(ctx context.Context, ip string) error {
	set := serviceMaster()
	if set.Lookup("masters").Value.String() != "" {
		return nil
	}
	workDir := set.Lookup("work_dir").Value.String()
	if set.Lookup("zk").Value.String() != "" || !statestore.Exists(workDir) {
		return fmt.Errorf("this master doesn't store its state in %s; move it to a quorum as docs/mesos/zookeeper.md describes", workDir)
	}
	settings := accessSettings{"master": masterAccess(ip, set.Lookup("ip").Value.String(), net.JoinHostPort(ip, masterPort))}
	if err := settings.check(); err != nil {
		return err
	}
	if err := systemctl("stop", "troupe-master"); err != nil { // first, so that it acknowledges no change that the copy lacks
		return err
	}
	err := copyToLog(ctx, workDir, net.JoinHostPort(ip, masterPort))
	if err == nil { // Otherwise, the quorum would begin with an empty registry.
		err = settings.write()
	}
	if err := errors.Join(err, systemctl("start", "troupe-master")); err != nil {
		return err
	}
	return awaitLeader(ctx)
}

// copyToLog creates the log of a quorum from the registry of a stopped single master, and leaves a backup of that registry.
func copyToLog(ctx context.Context, workDir, address string) error {
	now, build := time.Now(), cli.Build()
	backup := statestore.Backup{Header: &local.BackupHeader{Build: build.Version + " " + build.GitSHA, Node: address, MadeNanos: now.UnixNano()}}
	if err := statestore.EditFile(workDir, func(store statestore.Store) (err error) {
		backup.Entries, err = store.Fetch()
		return err
	}); err != nil {
		return err
	}
	path := filepath.Join(workDir, "registry-of-single-master-"+now.UTC().Format("20060102-150405"))
	if err := backupfile.Save(path, backup); err != nil {
		return err
	}
	return runTroupe(ctx, "restore", path, "--quorum", "--work_dir="+workDir)
}

// moveToMasters moves the state of a scheduler from this host to the masters. With run, the scheduler runs afterwards.
func moveToMasters(ctx context.Context, name string, run bool) error {
	folder := defaultServiceDir(name)
	if run { // One that is just starting hasn't chosen its storage yet.
		if err := startScheduler(ctx, name); err != nil {
			return err
		}
	}
	if !statestore.Exists(folder) {
		return nil
	}
	leader, err := hostClusterLeader(ctx)
	if err != nil {
		return err
	}
	if err := systemctl("stop", "troupe-"+name); err != nil {
		return err
	}
	err = runTroupe(ctx, "move", frameworkOf(name), "--from="+folder, "--to="+leader.Address, "--ssl_ca_file="+sslDir+"/ca.crt", "--credential="+cli.HostCredentialFile)
	if run { // After an error, it continues with its directory.
		err = errors.Join(err, startScheduler(ctx, name))
	}
	return err
}

// startScheduler starts the service of a scheduler unless it runs, and waits until it has subscribed.
func startScheduler(ctx context.Context, name string) error {
	service := "troupe-" + name
	if err := systemctl("start", service); err != nil {
		return err
	}
	return await(ctx, name+" isn't subscribed; `journalctl --unit="+service+"` shows why", func(ctx context.Context) error {
		leader, err := hostClusterLeader(ctx)
		if err != nil {
			return err
		}
		found, err := leader.ServiceURLs(ctx, frameworkOf(name))
		if err == nil && len(found) == 0 {
			err = errors.New("no active framework " + name)
		}
		return err
	})
}

// runTroupe runs another command of this program.
func runTroupe(ctx context.Context, args ...string) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	if output, err := exec.CommandContext(ctx, program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("troupe %s: %w: %s", strings.Join(args, " "), err, output)
	}
	return nil
}
