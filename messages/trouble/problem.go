package trouble

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"strings"
	"syscall"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/text"
)

// KindDiskHangs is the kind of a disk that doesn't answer.
const KindDiskHangs = "disk_hangs"

// KindGPUDriverFailing is the kind of a GPU driver that doesn't respond. While an agent reports it, the master offers none of its GPUs.
const KindGPUDriverFailing = "gpu_driver_failing"

// KindDefinitionOutdated is the kind of a stored app, pod or job that breaks a rule of this version.
const KindDefinitionOutdated = "definition_outdated"

// ErrNoInodes is the reason why a disk with free space accepts no new files.
var ErrNoInodes error = noInodes{}

type noInodes struct{}

func (noInodes) Error() string        { return "no inodes left" }
func (noInodes) Is(target error) bool { return target == syscall.ENOSPC }

// DiskProblem describes why a directory can't be written to, and names the command that shows more.
func DiskProblem(err error, directory string) string {
	return See(err.Error(), DiskCommand(err, directory)...)
}

// DiskCommand returns the command that shows why a directory can't be written to.
func DiskCommand(err error, directory string) []string {
	switch {
	case errors.Is(err, ErrNoInodes):
		return []string{"df", "-i", directory}
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return []string{"df", "-h", directory}
	case errors.Is(err, syscall.EPERM): // also to root: an immutable directory
		return []string{"lsattr", "-d", directory}
	case errors.Is(err, syscall.EACCES):
		return []string{"ls", "-ld", directory}
	}
	return []string{"findmnt", "--target", directory} // device, type and options, such as ro
}

const seen = "; see `"

// See adds to a problem the command that shows more of it, on the host that has the problem.
func See(problem string, command ...string) string {
	return problem + seen + text.ShellLine(command...) + "`"
}

// Split separates the problem of a host from the command that it names in backquotes. It returns the command as it is typed on other
// hosts; empty if the problem names none.
func Split(problem, host string) (short, command string) {
	short, added, isAdded := strings.Cut(problem, seen)
	if !isAdded {
		_, added, _ = strings.Cut(problem, "`")
	}
	command, _, _ = strings.Cut(added, "`")
	if command != "" && !strings.HasPrefix(command, "troupe ") && !strings.HasPrefix(command, "ssh ") {
		command = overSSH(host, command)
	}
	return short, command
}

func overSSH(host, command string) string { return text.ShellLine("ssh", host) + " " + command }

// Locate completes the next step of a problem that the node on a host has reported, so that it works on other hosts. It returns x.
func (x *Trouble) Locate(host string) *Trouble {
	if x.OnHost {
		x.Next, x.OnHost = overSSH(host, x.Next), false
	}
	return x
}

// KindMasterOutside is the kind of MasterOutside.
const KindMasterOutside = "master_outside"

// MasterOutside is the trouble of a master that runs and can't participate in the quorum.
func MasterOutside(address, problem string, severity Severity) *Trouble {
	host, _, _ := net.SplitHostPort(address)
	short, command := Split(problem, host)
	return &Trouble{
		Kind: KindMasterOutside, Hosts: []string{host}, Severity: severity, Text: "master " + address + " can't participate: " + short,
		Next: cmp.Or(command, "troupe masters"), Step: reason.Do(reason.ListMasters),
	}
}

// StoreStalled is the kind of a framework's report that its changes don't become durable.
const StoreStalled = "store_stalled"

// FrameworkEnded is the kind of a framework's last report: the reason why it has ended although it should continue when
// it is restarted.
const FrameworkEnded = "framework_ended"

// Quote appends output of a task or its check to the text, after a colon. The output may contain passwords, so notifications use the
// summary instead. The first call sets the summary to the text so far, followed by the replacement, such as ", because it exceeded its
// memory limit". Text that is appended later doesn't reach the summary.
func (x *Trouble) Quote(output, replacement string) *Trouble {
	x.Summary = cmp.Or(x.Summary, x.Text+replacement)
	x.Text, x.Output = x.Text+": "+output, output
	return x
}

// Object returns the type and the name of the first affected object, such as "app" and "/shop/web".
func (x *Trouble) Object() (noun, name string) {
	if len(x.Affected) > 0 {
		noun, name, _ = strings.Cut(x.Affected[0], " ")
	}
	return noun, name
}

// Same reports whether two lists are equivalent, so that no new report is necessary.
func Same(a, b []*Trouble) bool {
	return slices.EqualFunc(a, b, func(a, b *Trouble) bool { return proto.Equal(a, b) })
}
