package restic

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
)

// version is the minor number of a release 0.N of restic. It is 0 for all other programs.
type version int

const (
	// oldestSupported is the oldest tested version. Earlier ones can't open the repositories that later ones create.
	oldestSupported version = 14
	// oldestUsable is the first version that stores the tags by which snapshots are found. The versions up to oldestSupported aren't
	// refused, because that would stop the backups of clusters that use them.
	oldestUsable version = 12
)

// version asks the program each time, so that an upgrade of restic needs no restart.
func (r Repository) version(ctx context.Context) (installed version) {
	command := exec.CommandContext(ctx, cmp.Or(r.program, "restic"), "version")
	command.WaitDelay = stopTimeout
	output, _ := command.Output() // The next run reports a program that is missing or broken.
	fmt.Sscanf(string(output), "restic 0.%d", &installed)
	return installed
}

func (v version) isBefore(other version) bool { return v != 0 && v < other }

func (v version) tooOld() error {
	return fmt.Errorf("restic 0.%d is too old; install version 0.%d or later from https://restic.net as /usr/local/bin/restic", v, oldestSupported)
}
