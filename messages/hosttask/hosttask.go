// Package hosttask contains what frameworks, masters and agents share about tasks that run for a person on the hosts' file system.
// Frameworks call framework.OnHosts.
//
// Such a task has a submitter, who alone with the admins of / can enter it and read its files. It gains no privileges, and it
// stops when its host has lost the masters. The task of a submitter who is not an admin of / is also restricted: it needs an ordinary
// user, and is kept away from other processes, Troupe's files and the apps of other groups.
package hosttask

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/pattern"
)

// Labels of such tasks. Frameworks that belong to a group can't set them.
const (
	SubmitterLabel  = "troupe.submitter"
	RestrictedLabel = "troupe.restricted"
)

// These labels contain the absolute paths of the files to which such a task redirects its output. The agent serves the files as
// output_file and error_file in the sandbox.
const (
	OutputFileLabel = "troupe.output_file"
	ErrorFileLabel  = "troupe.error_file"
)

const (
	// StopAfter is the time without a master after which an agent stops the tasks, with StopGrace before SIGKILL.
	StopAfter, StopGrace = time.Minute, 10 * time.Second
	// Lease is the time without a registered agent after which the shim kills a task. The agent may have crashed or hang.
	Lease = 90 * time.Second
	// StoppedAfter is the time after which an unreachable task has stopped. It includes up to 75 seconds in which the agent waits for a ping.
	StoppedAfter = 3 * time.Minute
)

// Unsuitable begins the reason why a task can't run on a host, although it may on others.
const Unsuitable = "the host can't run this task on its file system: "

// Name returns the submitter for a principal, which is empty without authentication.
func Name(principal string) string { return cmp.Or(principal, "(anonymous)") }

// Submitter returns the submitter in the labels of a task; empty for other tasks.
func Submitter(labels *mesos.Labels) string { return valueOf(labels, SubmitterLabel) }

// IsRestricted reports whether the labels are those of a restricted task.
func IsRestricted(labels *mesos.Labels) bool { return valueOf(labels, RestrictedLabel) != "" }

// OutputLabels contains the labels of redirected output by the names of its files in the sandbox.
var OutputLabels = map[string]string{"output_file": OutputFileLabel, "error_file": ErrorFileLabel}

// OutputFile returns the path on the host for a name in OutputLabels; empty if the task has no such file.
func OutputFile(labels *mesos.Labels, name string) string {
	if Submitter(labels) == "" || OutputLabels[name] == "" {
		return ""
	}
	return valueOf(labels, OutputLabels[name])
}

func valueOf(labels *mesos.Labels, key string) string {
	for _, label := range labels.GetLabels() {
		if label.GetKey() == key {
			return label.GetValue()
		}
	}
	return ""
}

var userName = pattern.Of(`^[A-Za-z_][A-Za-z0-9_.@-]{0,63}$`)

// CheckUser returns an error if no host runs restricted tasks as a user with this name.
func CheckUser(name string) error {
	if !userName().MatchString(name) {
		return fmt.Errorf("invalid user %.70q: expected the name of a Unix user, such as ann", name)
	}
	if name == "root" {
		return CheckAccount(name, 0, nil)
	}
	return nil
}

// privilegedGroups are the Unix groups whose members can become root.
var privilegedGroups = []string{"root", "troupe", "docker", "sudo", "wheel", "admin", "lxd", "disk"}

// CheckAccount returns an error unless the user with this ID and these groups is an ordinary one.
func CheckAccount(name string, uid uint32, groups []string) error {
	const firstOrdinary, firstDynamic, lastReserved = 1000, 61184, 65535 // The second range has systemd's dynamic users, and nobody.
	if uid < firstOrdinary || uid >= firstDynamic && uid <= lastReserved {
		return fmt.Errorf("%s is a system user (ID %d); choose the user of a person", name, uid)
	}
	for _, group := range groups {
		if slices.Contains(privilegedGroups, group) {
			return fmt.Errorf("%s is a member of the group %s, and could become root; choose another user", name, group)
		}
	}
	return nil
}
