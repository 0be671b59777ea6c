package container

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/secret"
	"github.com/troupe-project/troupe/messages/hosttask"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// This file contains the agent's part of the rules in package hosttask. The isolator network/cni adds the packet filter.

// leaseFile is in the work directory.
const leaseFile = "lease"

// RenewLease lets the tasks on the hosts' file system run for another hosttask.Lease. Call it only while the agent has a master.
func RenewLease(workDir string) error {
	if err := os.Chtimes(filepath.Join(workDir, leaseFile), time.Time{}, time.Now()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil // No such task has started.
}

// checkRestrictions returns an error if the container is restricted, and the host can't enforce that.
func (ct *container) checkRestrictions(account *host.Account) error {
	if !hosttask.IsRestricted(ct.order.GetLabels()) {
		return nil
	}
	c := ct.containerizer
	if os.Geteuid() != 0 || !c.has("namespaces/pid") || !c.has("network/cni") || c.options.CloseTaskFiles == nil {
		return unsuitableHost(errors.New("its agent must run as root with --isolation=auto and --private_task_files"))
	}
	if ct.id.GetParent() != nil {
		return errors.New("a task on the hosts' file system can't be part of a task group")
	}
	if account == nil { // the agent's own user
		account = &host.Account{}
	}
	groups, err := account.GroupNames()
	if err == nil {
		err = hosttask.CheckAccount(ct.order.GetUser(), account.UID, groups)
	}
	if err != nil {
		return unsuitableHost(err)
	}
	return nil
}

func unsuitableHost(reason error) error {
	return termination.WithCause(termination.UnsuitableHost, fmt.Errorf("%s%w", hosttask.Unsuitable, reason))
}

// writeScript creates hosttask.ScriptFile in the new sandbox.
func (ct *container) writeScript(script string, account *host.Account) error {
	syscall.ForkLock.RLock() // A child process would keep the file open for a moment, in which it can't be executed.
	defer syscall.ForkLock.RUnlock()
	file, err := os.OpenFile(filepath.Join(ct.order.GetSandbox(), hosttask.ScriptFile), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o700)
	if err != nil {
		return err
	}
	_, err = file.WriteString(script)
	return errors.Join(err, account.Own(file), file.Close())
}

// unpack returns the environment for a submitted task. It replaces hosttask.SealedVariable by the decrypted variables, and moves the
// value of hosttask.ScriptVariable to a file.
func (ct *container) unpack(environment *mesos.Environment, account *host.Account) (*mesos.Environment, error) {
	if hosttask.Submitter(ct.order.GetLabels()) == "" {
		return environment, nil
	}
	opened := &mesos.Environment{}
	for _, variable := range environment.GetVariables() {
		if variable.GetName() == hosttask.ScriptVariable {
			if err := ct.writeScript(variable.GetValue(), account); err != nil {
				return nil, fmt.Errorf("write the script: %w", err)
			}
			continue
		}
		if variable.GetName() != hosttask.SealedVariable {
			opened.Variables = append(opened.Variables, variable)
			continue
		}
		reference := &mesos.Secret{Type: mesos.Secret_REFERENCE.Enum(), Reference: &mesos.Secret_Reference{Name: new(hosttask.KeySecret)}}
		key, err := secret.Fill(ct.secrets.Context(ct.ctx, ct.order), ct.containerizer.options.Secrets, reference)
		if err != nil {
			return nil, err
		}
		values, err := hosttask.Open(key.GetValue().GetData(), variable.GetValue())
		if err != nil {
			return nil, err
		}
		for _, name := range slices.Sorted(maps.Keys(values)) {
			opened.Variables = append(opened.Variables, &mesos.Environment_Variable{Name: new(name), Value: new(values[name])})
		}
	}
	return opened, nil
}

// shapeHostTask follows the isolators, whose mounts can have their sources in the folders that it hides.
func (ct *container) shapeHostTask(account *host.Account) (err error) {
	if hosttask.Submitter(ct.order.GetLabels()) == "" {
		return nil
	}
	spec := ct.spec
	spec.Rights.NoNewPrivileges, spec.LeaseSeconds = true, uint32(hosttask.Lease.Seconds())
	spec.DistinctPIDs = true // Programs name files in the host's /tmp after their process IDs.
	if hosttask.IsRestricted(ct.order.GetLabels()) {
		spec.Rights.Effective = nil // The agent's flags can give capabilities to all tasks.
		for _, path := range append(ct.foldersOfTroupe(), readableSettings(account)...) {
			spec.Mounts = append(spec.Mounts, shim.Mount{Target: path, Type: shim.Mask})
		}
	}
	if spec.Lease, err = filepath.Abs(filepath.Join(ct.containerizer.options.WorkDir, leaseFile)); err != nil {
		return err
	}
	lease, err := os.OpenFile(spec.Lease, os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	return lease.Close()
}

// foldersOfTroupe returns those of this agent and of the package's services, except the way to the sandbox. Gates close other sandboxes.
func (ct *container) foldersOfTroupe() (paths []string) {
	options := ct.containerizer.options
	for _, path := range slices.Concat(host.Glob(options.WorkDir, "*"), host.Glob("/var/lib", "troupe*"),
		[]string{options.RuntimeDir, "/var/lib/mesos", "/var/lib/marathon", "/var/lib/chronos", "/var/log/mesos", "/var/log/troupe"}) {
		path, _ = filepath.Abs(path)
		if path, err := filepath.EvalSymlinks(path); err == nil && !strings.HasPrefix(ct.spec.Sandbox, path+"/") {
			paths = append(paths, path)
		}
	}
	return paths
}

// readableSettings returns the files of the services that a user could read, such as the credential `reader`. It omits those
// with which commands find and verify the masters.
func readableSettings(account *host.Account) (paths []string) {
	_ = filepath.WalkDir("/etc/troupe/", func(path string, entry fs.DirEntry, err error) error { // The function returns no error.
		if err == nil && !entry.IsDir() && entry.Name() != "cluster.yaml" && !strings.HasSuffix(path, ".crt") && entry.Name() != "ca.pem" {
			if file, err := account.Open(path); err == nil {
				file.Close()
				paths = append(paths, path)
			}
		}
		return nil
	})
	return paths
}

// restrictCommand corrects the settings that were copied from the first process of a restricted container. In a user namespace of
// its own, that process has capabilities and mounts that must not apply outside it.
func (ct *container) restrictCommand(spec *shim.Spec, first int) error {
	if !hosttask.IsRestricted(ct.order.GetLabels()) {
		return nil
	}
	spec.Rights.Effective, spec.Rights.NoNewPrivileges = nil, true
	theirs, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/user", first))
	if ours, _ := os.Readlink("/proc/self/ns/user"); ours != theirs {
		return errors.New("its first process has entered a user namespace; start that program from a script, without exec")
	}
	return nil
}
