package secrets

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Configuration files travel to containers as secrets of the type VALUE, which masters don't show and agents mount from
// memory.

// Limits of the configuration files of one definition, of which Marathon stores 50 versions.
const (
	MaxFileBytes = 256 << 10
	MaxFiles     = 100
)

// ErrFilesTooLarge is the error for the first file that exceeds these limits.
var ErrFilesTooLarge = errors.New("exceeds the limit of 100 files with 256 KB in all; put larger files into an image or a volume")

// Default modes. A process that drops root can read configuration files.
const (
	secretMode  = "0400"
	contentMode = "0444"
)

// File contains the fields that make the volume of an app, pod or job a file. They are nil for other volumes.
type File struct {
	Secret, Content *string
	// Path is the field `file`, which `troupe apply` replaces by the content.
	Path               *string
	Permissions, Owner *string
}

// IsFile reports whether the volume is a secret or a configuration file.
func (f File) IsFile() bool { return f.Secret != nil || f.Content != nil || f.Path != nil }

// CheckFiles reports the mistakes in the volumes of a definition, each with the index of the volume and the name of the
// field.
func CheckFiles(volumes []File, report func(index int, field string, err error)) {
	size, count, exceeded := 0, 0, false
	for i, volume := range volumes {
		if volume.Path != nil {
			report(i, "file", errors.New("only `troupe apply` reads files; send the text as 'content'"))
		}
		if volume.Permissions != nil {
			if _, err := parseMode(*volume.Permissions); err != nil {
				report(i, "permissions", err)
			} else if !volume.IsFile() {
				report(i, "permissions", errors.New("can only be set for a file or a secret"))
			}
		}
		if volume.Owner != nil {
			if _, err := ParseOwner(*volume.Owner); err != nil {
				report(i, "owner", err)
			} else if !volume.IsFile() {
				report(i, "owner", errors.New("can only be set for a file or a secret"))
			}
		}
		if volume.Content == nil || exceeded {
			continue
		}
		size, count = size+len(*volume.Content), count+1
		if exceeded = size > MaxFileBytes || count > MaxFiles; exceeded {
			report(i, "content", ErrFilesTooLarge)
		}
	}
}

func parseMode(text string) (fs.FileMode, error) {
	mode, err := strconv.ParseUint(text, 8, 9)
	if err != nil {
		return 0, fmt.Errorf("expected an octal mode up to 0777, such as \"0444\", not '%s'", text)
	}
	return fs.FileMode(mode), nil
}

// FileOwner is the user and group of a file.
type FileOwner struct{ UID, GID int }

// ParseOwner parses UID:GID.
func ParseOwner(text string) (*FileOwner, error) {
	user, group, _ := strings.Cut(text, ":")
	uid, userErr := strconv.ParseUint(user, 10, 31)
	gid, groupErr := strconv.ParseUint(group, 10, 31)
	if userErr != nil || groupErr != nil {
		return nil, fmt.Errorf("expected the numbers of a user and a group, such as \"1000:1000\", not '%s'", text)
	}
	return &FileOwner{int(uid), int(gid)}, nil
}

// modesOf returns the values for PermissionsLabel; nil if agents can do without it.
func modesOf(volumes []File) (modes []string) {
	for _, volume := range volumes {
		switch {
		case !volume.IsFile():
			continue
		case volume.Permissions != nil:
			modes = append(modes, *volume.Permissions)
		case volume.Secret != nil:
			modes = append(modes, secretMode)
		default:
			modes = append(modes, contentMode)
		}
		if volume.Owner != nil {
			modes[len(modes)-1] += ":" + *volume.Owner
		}
	}
	if !slices.ContainsFunc(modes, func(mode string) bool { return mode != secretMode }) {
		return nil
	}
	return modes
}

// Mode returns the permissions for one of a container's volumes of the type SECRET, according to the task's labels. The owner is nil
// if the file belongs to the container's user.
func Mode(labels *mesos.Labels, container *mesos.ContainerInfo, volume *mesos.Volume) (mode fs.FileMode, owner *FileOwner, err error) {
	index := 0
	for _, earlier := range container.GetVolumes()[:slices.Index(container.GetVolumes(), volume)] {
		if earlier.GetSource().GetType() == mesos.Volume_Source_SECRET {
			index++
		}
	}
	entry := secretMode
	if modes := listOf(labels, PermissionsLabel); index < len(modes) {
		entry = modes[index]
	}
	permissions, ids, hasOwner := strings.Cut(entry, ":")
	if mode, err = parseMode(permissions); err == nil && hasOwner {
		owner, err = ParseOwner(ids)
	}
	return mode, owner, err
}

// Reference returns a secret that the agent resolves.
func Reference(source string) *mesos.Secret {
	return &mesos.Secret{Type: mesos.Secret_REFERENCE.Enum(), Reference: &mesos.Secret_Reference{Name: &source}}
}

// Content returns the source of a volume that is a configuration file.
func Content(text string) *mesos.Volume_Source {
	value := &mesos.Secret_Value{Data: append([]byte{}, text...)} // The field is required, also for an empty file.
	return &mesos.Volume_Source{Type: mesos.Volume_Source_SECRET.Enum(), Secret: &mesos.Secret{Type: mesos.Secret_VALUE.Enum(), Value: value}}
}
