package shim

import (
	"errors"
	"syscall"
	"unsafe"

	"github.com/troupe-project/troupe/isolation/internal/plain"
	"github.com/troupe-project/troupe/isolation/rotate"
)

var errMalformedSpec = errors.New("malformed shim specification")

// Spec contains the settings for a container.
type Spec struct {
	// Directory is the container's runtime directory. It must exist. The shim writes the files `state` and `exit`
	// there.
	Directory string
	// BootID is stored in the file `state`.
	BootID string
	// Path is the program to execute, either absolute or relative to WorkingDirectory. Arguments is the whole argv. If
	// Path is empty, the container has no program, and consists of a PID namespace for other containers.
	Path             string
	Arguments        []string
	Environment      []string
	WorkingDirectory string
	// SwitchUser changes the user to UID, GID and exactly the supplementary Groups. It requires root.
	SwitchUser bool
	UID, GID   uint32
	Groups     []uint32
	// Limits are set in this order, so that limits of isolators override those that the container requested.
	Limits []Limit
	Rights Rights
	// OOMScoreAdj is the value of /proc/PID/oom_score_adj, or 0 to inherit it unless it is negative.
	OOMScoreAdj int
	// Cgroups contains the directories of the container's cgroups.
	Cgroups []string
	// Namespaces contains the CLONE_NEW… flags of new namespaces.
	Namespaces uintptr
	// FirstIsInit makes the command process 1 of its new PID namespace; see pids.go.
	FirstIsInit bool
	// DistinctPIDs gives the processes in a new PID namespace other IDs than those in other such namespaces; see firstPID.
	DistinctPIDs bool
	// Subreaper starts the command below a process that reaps and stops what it leaves behind; see subreaper.go.
	Subreaper bool
	// Hostname is the name of the host in a new UTS namespace, and Domainname, which requires it, is the NIS domain.
	// Empty names are inherited.
	Hostname, Domainname string
	// Sysctls are settings of the container's namespaces, in the form net/ipv4/ip_forward=1. As in sysctl.d(5), a
	// leading "-" means that errors are ignored.
	Sysctls []string
	// Enter contains the files of existing namespaces to join, such as /proc/PID/ns/ipc.
	Enter []string
	// Root is the directory that becomes the container's root. If it is empty, the container uses the host's root. If
	// Overlay is set, an overlay with these options is mounted at Root first. Its relative paths start at Root.
	Root, Overlay string
	// ReadOnlyRoot makes Root read-only, but not the Mounts below it.
	ReadOnlyRoot bool
	// Sandbox is the path of the sandbox in the container.
	Sandbox string
	// Mounts are performed in this order.
	Mounts []Mount
	// Directories are created in Root if they are missing after the Mounts.
	Directories []string
	// HostMounts contains the mounts that isolators created on the host for the container. Usually, the agent removes
	// them. If the agent has exited, the shim does, because another agent may never start.
	HostMounts []HostMount
	// DieWithAgent stops the container when the agent exits.
	DieWithAgent bool
	// Lease is a file. The container is killed if its modification time doesn't change for LeaseSeconds. Optional.
	Lease        string
	LeaseSeconds uint32
	// DieWithParent kills the command when the thread that started it exits. It is used without a shim.
	DieWithParent bool
	// StopSignal replaces SIGTERM when the container is stopped, unless it is 0. With StopsFirstOnly, only the first
	// process receives the signal.
	StopSignal     int
	StopsFirstOnly bool
	// Lingers gives filters up to ten seconds to finish after the first process has exited, before the remaining processes are stopped.
	Lingers bool
	// Memo is data that the shim keeps in memory for later agents; see ReadMemo. Unlike the container's files, it can
	// contain secrets.
	Memo string

	// Terminal means that the standard input is a terminal, which becomes the controlling terminal.
	Terminal bool
	// Recorded means that the output is copied to files; see recording. Rotation contains the limits of stdout and
	// stderr. Missing limits mean that the file isn't rotated.
	Recorded bool
	Rotation []rotate.Limits

	// standard contains the file descriptors of standard input, output and error. The agent sends them with the
	// specification.
	standard [3]int
	// next is the socket for the shim's next container.
	next      int
	recording recording
	pids      pids
	clones    []sharedClone
	thread    int // ID of the thread that started the command, or 0
}

// Limit is a resource limit. Resource is an RLIMIT_ constant of the kernel.
type Limit struct {
	Resource   int
	Soft, Hard uint64
}

// HostMount is a mount on the host that exists for a container.
type HostMount struct {
	Path string
	// OfParent means that the mount belongs to a parent container, which a next agent can recover. It is kept until the
	// recovery timeout.
	OfParent bool
}

// Encode returns the specification in the format for the shim, which is the same binary. It fails if a value contains a
// NUL byte, which arguments of exec can't contain.
func (s *Spec) Encode() ([]byte, error) {
	c := &coder{encoded: make([]byte, 0, s.measure().size)}
	s.code(c)
	if c.invalid {
		return nil, errors.New("command, environment or path contains a NUL byte")
	}
	return c.encoded, nil
}

// measure returns the coder of an encoding that stores nothing. A shim never frees memory, so it must not grow buffers.
func (s *Spec) measure() *coder {
	c := &coder{measures: true}
	s.code(c)
	return c
}

// decode parses the result of Encode. If the agent exited while it was sending the specification, it returns an error.
func decode(content string) (Spec, error) {
	spec, c := Spec{}, &coder{decodes: true, rest: content}
	spec.code(c)
	if c.invalid || c.rest != "" {
		return spec, errMalformedSpec
	}
	return spec, nil
}

// code encodes or decodes all fields.
func (s *Spec) code(c *coder) {
	for _, value := range []*string{
		&s.Directory, &s.BootID, &s.Path, &s.WorkingDirectory, &s.Root, &s.Overlay, &s.Sandbox, &s.Hostname, &s.Domainname,
		&s.Memo, &s.Lease,
	} {
		text(c, value)
	}
	for _, values := range []*[]string{&s.Arguments, &s.Environment, &s.Cgroups, &s.Enter, &s.Sysctls, &s.Directories} {
		list(c, values, text)
	}
	for _, value := range []*bool{
		&s.SwitchUser, &s.DieWithAgent, &s.DieWithParent, &s.Terminal, &s.Recorded, &s.Rights.NoNewPrivileges,
		&s.FirstIsInit, &s.DistinctPIDs, &s.Subreaper, &s.ReadOnlyRoot, &s.StopsFirstOnly, &s.Lingers,
	} {
		flag(c, value)
	}
	for _, value := range []*uint32{&s.UID, &s.GID, &s.LeaseSeconds} {
		number(c, value)
	}
	number(c, &s.Namespaces)
	number(c, &s.StopSignal)
	number(c, &s.OOMScoreAdj)
	list(c, &s.Groups, number)
	list(c, &s.Limits, func(c *coder, l *Limit) {
		number(c, &l.Resource)
		number(c, &l.Soft)
		number(c, &l.Hard)
	})
	list(c, &s.Mounts, func(c *coder, m *Mount) {
		for _, value := range []*string{&m.Source, &m.Target, &m.Type, &m.Options} {
			text(c, value)
		}
		number(c, &m.Flags)
	})
	list(c, &s.HostMounts, func(c *coder, m *HostMount) {
		text(c, &m.Path)
		flag(c, &m.OfParent)
	})
	list(c, &s.Rotation, func(c *coder, l *rotate.Limits) {
		number(c, &l.Size)
		number(c, &l.Files)
	})
	for _, value := range []**uint64{&s.Rights.Bounding, &s.Rights.Effective} {
		isSet := *value != nil
		flag(c, &isSet)
		if isSet && c.decodes {
			*value = new(uint64)
		}
		if isSet {
			number(c, *value)
		}
	}
	filter := view(s.Rights.Filter)
	if data(c, &filter); c.decodes && filter != "" {
		s.Rights.Filter = []byte(filter)
	}
}

// coder encodes or decodes a sequence of values. The encoding of zero values, including empty lists, consists of zeros.
type coder struct {
	encoded []byte
	decodes bool
	rest    string // what remains to be decoded
	invalid bool
	// If measures is set, the coder only computes the size of the encoding, and whether it has other bytes than zeros.
	measures, nonzero bool
	size              int
}

// view returns bytes as a string without copying them. They must not change while it is used.
func view(bytes []byte) string { return unsafe.String(unsafe.SliceData(bytes), len(bytes)) }

func number[T int | uint32 | uint64 | uintptr](c *coder, value *T) {
	const size = 8
	if c.measures {
		c.size, c.nonzero = c.size+size, c.nonzero || *value != 0
		return
	}
	if !c.decodes {
		for i := range size {
			c.encoded = append(c.encoded, byte(uint64(*value)>>(8*i)))
		}
		return
	}
	if len(c.rest) < size {
		c.rest, c.invalid = "", true
		return
	}
	var n uint64
	for i := range size {
		n |= uint64(c.rest[i]) << (8 * i)
	}
	*value, c.rest = T(n), c.rest[size:]
}

func flag(c *coder, value *bool) {
	n := 0
	if *value {
		n = 1
	}
	number(c, &n)
	*value = n != 0
}

// data is a text that can contain NUL bytes.
func data(c *coder, value *string) {
	length := len(*value)
	number(c, &length)
	switch {
	case c.measures:
		c.size += length
	case !c.decodes:
		c.encoded = append(c.encoded, *value...)
	case length < 0 || length > len(c.rest):
		c.rest, c.invalid = "", true
	default:
		*value, c.rest = c.rest[:length], c.rest[length:]
	}
}

func text(c *coder, value *string) {
	data(c, value)
	c.invalid = c.invalid || plain.Index(*value, 0) >= 0
}

func list[T any](c *coder, values *[]T, element func(*coder, *T)) {
	length := len(*values)
	number(c, &length)
	if c.decodes && length > 0 && length <= len(c.rest) {
		*values = make([]T, 0, length)
	}
	for i := 0; i < length && !c.invalid; i++ {
		if c.decodes {
			*values = append(*values, *new(T))
		}
		element(c, &(*values)[i])
	}
}

// attributes returns the attributes of the first process. It leads its own session, so that its descendants can be
// found later.
func (s *Spec) attributes() *syscall.SysProcAttr {
	attributes := &syscall.SysProcAttr{Setsid: true, Setctty: s.Terminal} // The terminal is the standard input, because Ctty is 0.
	if s.SwitchUser {
		attributes.Credential = &syscall.Credential{Uid: s.UID, Gid: s.GID, Groups: s.Groups}
	}
	return attributes
}

// There are three ways to start a command. Each one supports more settings than the previous one. The last one, a
// separate process, supports all. It is therefore used for new settings until another way is known to support them.

// isolation returns only the settings that isolate the container from the shim. The others apply to every process, or
// the shim handles them.
func (s *Spec) isolation() Spec {
	rest := *s
	rest.Directory, rest.BootID, rest.Path, rest.Arguments, rest.Environment, rest.WorkingDirectory = "", "", "", nil, nil, ""
	rest.SwitchUser, rest.UID, rest.GID, rest.Groups, rest.Sandbox = false, 0, 0, nil, ""
	rest.HostMounts, rest.DieWithAgent, rest.Terminal, rest.Recorded, rest.Rotation = nil, false, false, false, nil
	rest.StopSignal, rest.StopsFirstOnly, rest.Lingers, rest.Memo, rest.Lease, rest.LeaseSeconds = 0, false, false, "", "", 0
	return rest
}

// isEmpty reports whether no field is set.
func (s *Spec) isEmpty() bool { return !s.measure().nonzero }

// IsApart reports whether the container is isolated from the shim.
func (s *Spec) IsApart() bool {
	rest := s.isolation()
	return !rest.isEmpty()
}
