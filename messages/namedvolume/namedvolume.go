// Package namedvolume describes named volumes in the messages of Mesos.
//
// A named volume is a persistent volume whose reservation has a Label. No task holds it as a resource, so tasks of any
// role and framework can use it. They refer to it with a Mount, which the agent resolves to the volume's directory.
package namedvolume

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// ErrConflict means that an agent refuses a backup or a restore because of the volume's state.
var ErrConflict = errors.New("the volume is in use, or has or lacks files")

// DefaultPause and LongestPause are the default and the maximum of the limit for pausing tasks while their volumes are copied.
const (
	DefaultPause = 5 * time.Second
	LongestPause = 5 * time.Minute
)

// PauseHeader contains the length of that pause in seconds, in the response with an archive.
const PauseHeader = "Troupe-Pause"

// ArchiveComment, followed by the name of a volume, is the comment of a global header at the beginning of its archive.
const ArchiveComment = "troupe volume name "

// MaxName is the maximum length of an absolute name, which is a part of a directory's name.
const MaxName = 200

// CheckName returns an error unless an absolute name is valid.
func CheckName(name string) error {
	if len(name) > MaxName {
		return fmt.Errorf("the name of a volume has %d characters, over the limit of %d", len(name), MaxName)
	}
	for part := range strings.SplitSeq(strings.TrimPrefix(name, "/"), "/") {
		if part == "" || strings.Trim(part, "._-") != part || strings.Trim(part, "abcdefghijklmnopqrstuvwxyz0123456789._-") != "" {
			return fmt.Errorf("invalid volume name '%s': expected lower-case letters, digits, hyphens, underscores and dots, with a letter or digit at both ends", name)
		}
	}
	return nil
}

// Label identifies the reservation of one generation of a named volume. It is sufficient to adopt the volume.
type Label struct {
	// Framework is the name of the framework that manages the volume. Its ID can change.
	Framework  string
	Name       string
	Generation int32
	// Restored means that the files come from an archive.
	Restored bool
	// Sized distinguishes a volume with the size DefaultReservation from one without a size.
	Sized bool
}

// DefaultReservation is the disk space in MB that is reserved for a volume without a size.
const DefaultReservation = 32

// SizeOf returns the size in MB of the volume in a resource; 0 if it has none.
func SizeOf(r *resources.Resource) int64 {
	label, _ := LabelOf(r)
	if size := int64(r.Scalar().Float()); size != DefaultReservation || label.Sized {
		return size
	}
	return 0
}

const (
	keyFramework  = "troupe.volume.framework"
	keyName       = "troupe.volume.name"
	keyGeneration = "troupe.volume.generation"
	keyRestored   = "troupe.volume.restored"
	keySized      = "troupe.volume.sized"
)

// Proto returns the labels of the reservation.
func (l Label) Proto() *mesos.Labels {
	labels := &mesos.Labels{}
	add := func(key, value string) { labels.Labels = append(labels.Labels, &mesos.Label{Key: &key, Value: &value}) }
	add(keyFramework, l.Framework)
	add(keyName, l.Name)
	add(keyGeneration, strconv.Itoa(int(l.Generation)))
	if l.Restored {
		add(keyRestored, "true")
	}
	if l.Sized {
		add(keySized, "true")
	}
	return labels
}

// LabelOf returns the label of a resource, and whether it has a valid one.
func LabelOf(r *resources.Resource) (l Label, ok bool) { return LabelIn(r.Reservations()) }

// LabelIn is LabelOf for the reservations of a resource.
func LabelIn(reservations []*mesos.Resource_ReservationInfo) (l Label, ok bool) {
	for _, reservation := range reservations {
		for _, label := range reservation.GetLabels().GetLabels() {
			switch value := label.GetValue(); label.GetKey() {
			case keyFramework:
				l.Framework = value
			case keyName:
				l.Name = value
			case keyGeneration:
				number, _ := strconv.ParseInt(value, 10, 30)
				l.Generation = int32(number)
			case keyRestored:
				l.Restored = true
			case keySized:
				l.Sized = true
			}
		}
	}
	return l, l.Generation > 0 && strings.HasPrefix(l.Name, "/") && CheckName(l.Name) == nil
}

// Reserved reports whether a resource is reserved for a named volume.
func Reserved(r *resources.Resource) bool {
	_, ok := LabelOf(r)
	return ok
}

// Driver is the volume driver of mounts. The agent implements it itself.
const Driver = "troupe.persistent"

// Content says what a volume without files is filled with.
type Content string

// The contents.
const (
	// FromImage are the files that the container's image has at the path of the volume.
	FromImage Content = "image"
	// Empty is a directory of the container's user.
	Empty Content = "empty"
	// FromArchive means that the volume must have its files already. Otherwise the launch fails.
	FromArchive Content = "archive"
)

// Mount is the reference of a container to a persistent volume of its agent.
type Mount struct {
	// ID is the persistence ID.
	ID      string
	Content Content
	// Exclusive makes the container wait until others with the same value have stopped using the volume; it can be empty.
	Exclusive string
	// Sole is the app whose only instance the container is, if the mount is not Exclusive. Either one determines the host name.
	Sole string
	// Limit is the size in MB for isolators that limit disk usage; 0: none.
	Limit int64
	// Counter is the lowest value that the counter in the record of a named volume may have. A lower one shows an older copy.
	Counter uint64
	// Period is the period of use in which the record had that counter, and Decision its lowest decision. They show a copy that
	// was written separately.
	Period   string
	Decision uint64
	// Version is the time of the configuration of the app in Exclusive, if it writes to the volume.
	Version string
	// Layout is a checksum of the paths at which that configuration looks for its data in the volume.
	Layout string
	// SingleWriter excludes all other writers of the volume. A read-only mount doesn't have it.
	SingleWriter bool
}

// At returns the volume of a container.
func (m Mount) At(containerPath string, readOnly bool) *mesos.Volume {
	options := &mesos.Parameters{}
	add := func(key, value string) {
		options.Parameter = append(options.Parameter, &mesos.Parameter{Key: &key, Value: &value})
	}
	add("content", string(m.Content))
	if m.Exclusive != "" {
		add("exclusive", m.Exclusive)
	}
	if m.Sole != "" {
		add("sole", m.Sole)
	}
	if m.Limit > 0 {
		add("limit", strconv.FormatInt(m.Limit, 10))
	}
	if m.Counter > 0 {
		add("counter", strconv.FormatUint(m.Counter, 10))
	}
	if m.Period != "" {
		add("period", m.Period)
	}
	if m.Decision > 0 {
		add("decision", strconv.FormatUint(m.Decision, 10))
	}
	if m.Version != "" {
		add("version", m.Version)
	}
	if m.Layout != "" {
		add("layout", m.Layout)
	}
	if m.SingleWriter && !readOnly {
		add("singleWriter", "true")
	}
	volume := &mesos.Volume{ContainerPath: &containerPath, Mode: mesos.Volume_RW.Enum(), Source: &mesos.Volume_Source{
		Type:         mesos.Volume_Source_DOCKER_VOLUME.Enum(),
		DockerVolume: &mesos.Volume_Source_DockerVolume{Driver: new(Driver), Name: &m.ID, DriverOptions: options},
	}}
	if readOnly {
		volume.Mode = mesos.Volume_RO.Enum()
	}
	return volume
}

// MountOf returns the mount that a container's volume describes, and whether it is one.
func MountOf(volume *mesos.Volume) (m Mount, ok bool) {
	source := volume.GetSource().GetDockerVolume()
	if source.GetDriver() != Driver {
		return m, false
	}
	m.ID = source.GetName()
	for _, option := range source.GetDriverOptions().GetParameter() {
		switch value := option.GetValue(); option.GetKey() {
		case "content":
			m.Content = Content(value)
		case "exclusive":
			m.Exclusive = value
		case "sole":
			m.Sole = value
		case "version":
			m.Version = value
		case "layout":
			m.Layout = value
		case "singleWriter":
			m.SingleWriter = true
		case "limit":
			m.Limit, _ = strconv.ParseInt(value, 10, 64)
		case "counter":
			m.Counter, _ = strconv.ParseUint(value, 10, 64)
		case "period":
			m.Period = value
		case "decision":
			m.Decision, _ = strconv.ParseUint(value, 10, 64)
		}
	}
	return m, true
}

// Add adds a volume to a container, before the first one that it would cover otherwise.
func Add(container *mesos.ContainerInfo, volume *mesos.Volume) {
	prefix := path.Clean(volume.GetContainerPath()) + "/"
	at := slices.IndexFunc(container.Volumes, func(other *mesos.Volume) bool { return strings.HasPrefix(path.Clean(other.GetContainerPath()), prefix) })
	if at < 0 {
		at = len(container.Volumes)
	}
	container.Volumes = slices.Insert(container.Volumes, at, volume)
}

// HoldTime returns how long the master may wait for a change before it responds to a request; 0 if it responds immediately. The
// framework then sends one that isn't held, which covers lost messages and changes that only depend on time.
func HoldTime(request *wire.SyncVolumes) time.Duration {
	if request.GetKnownRevision() == 0 || len(request.GetManaged().GetChanges()) > 0 {
		return 0
	}
	return time.Minute
}

// Hostname returns the default host name of a container with its own network; empty if its volumes don't require one. kept returns
// the name that a volume has stored for an app, if any.
func Hostname(container *mesos.ContainerInfo, kept func(volumeID, app string) string) (hostname string) {
	for _, volume := range container.GetVolumes() {
		mount, _ := MountOf(volume)
		if app := cmp.Or(mount.Exclusive, mount.Sole); app != "" {
			if name := kept(mount.ID, app); name != "" {
				return name
			}
			hostname = hostnameOf(app)
		}
	}
	return hostname
}

// hostnameOf returns a name such as shop-db-1a2b3c4d. The suffix keeps it from hiding the name of a service.
func hostnameOf(app string) string {
	words := strings.Join(strings.FieldsFunc(app, func(r rune) bool { return !('a' <= r && r <= 'z' || '0' <= r && r <= '9' || r == '-') }), "-")
	const longest = 40
	return strings.TrimLeft(fmt.Sprintf("%s-%08x", words[max(0, len(words)-longest):], crc32.ChecksumIEEE([]byte(app))), "-")
}

// AnonymousName returns the name of the volume that keeps a folder of an app, such as db-var-lib-mysql-1a2b3c4d.
func AnonymousName(app, folder string) string {
	whole := path.Base(app) + folder
	words := strings.FieldsFunc(whole, func(r rune) bool { return !('a' <= r && r <= 'z' || '0' <= r && r <= '9') })
	return fmt.Sprintf("%.60s-%08x", strings.Join(words, "-"), crc32.ChecksumIEEE([]byte(whole)))
}
