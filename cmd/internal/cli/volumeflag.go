package cli

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/messages/units"
)

// VolumeFlag is a value of --volume.
type VolumeFlag struct {
	Name, Path string
	Size       int64 // in MB; 0: none
	ReadOnly   bool
}

// ParseVolumeFlag parses [NAME:]PATH[:SIZE][:ro].
func ParseVolumeFlag(text string) (volume VolumeFlag, err error) {
	rest, readOnly := strings.CutSuffix(text, ":ro")
	parts := strings.Split(rest, ":")
	if last := parts[len(parts)-1]; len(parts) == 3 || len(parts) == 2 && strings.IndexAny(last, "0123456789") == 0 {
		if volume.Size, err = ParseMegabytes(last); err != nil {
			return volume, fmt.Errorf("flag --volume=%s: %w", text, err)
		}
		parts = parts[:len(parts)-1]
	}
	if len(parts) > 2 || parts[0] == "" || parts[len(parts)-1] == "" {
		return volume, fmt.Errorf("flag --volume=%s: expected [NAME:]PATH[:SIZE][:ro], such as data:/var/lib/postgresql/data:2GB", text)
	}
	if len(parts) == 2 {
		volume.Name = parts[0]
	}
	volume.Path, volume.ReadOnly = parts[len(parts)-1], readOnly
	return volume, nil
}

// ParseMegabytes parses a size with a unit, or a number of megabytes.
func ParseMegabytes(text string) (int64, error) {
	if size, err := strconv.ParseInt(text, 10, 48); err == nil && size > 0 {
		return size, nil
	}
	size, err := units.ParseBytes(text)
	if err != nil || size < 1<<20 {
		return 0, fmt.Errorf("invalid size %q: expected at least 1MB, such as 512MB or 2GB", text)
	}
	return int64(size >> 20), nil
}

// DefineYesForVolumes defines the flag that confirms the deletion of volumes.
func DefineYesForVolumes(command *cobra.Command) *bool {
	return command.Flags().BoolP("yes", "y", false, "accept that the data of what this command names is deleted")
}
