package version

import (
	"fmt"
	"strings"

	"github.com/troupe-project/troupe/messages/text"
)

// The floor is the previous release, which is the oldest that this build works with.
const (
	Floor       = 6
	FloorNumber = "0.4.0"
)

// TooOldError means that a program of Troupe is below the floor.
type TooOldError struct {
	// Program describes it, such as "the agent at 10.0.0.2:5051".
	Program string
	// Reported is its version; empty if it reports none.
	Reported string
}

func (e *TooOldError) Error() string {
	has := "an early version of Troupe"
	if number, _, _ := strings.Cut(e.Reported, "+"); number == FloorNumber {
		has = "a build from before the release of Troupe " + number
	} else if number != "" {
		has = fmt.Sprintf("Troupe %.20s", text.FirstLine(number))
	}
	return fmt.Sprintf("%s has %s, which is no longer supported; upgrade to %s first", e.Program, has, FloorNumber)
}

// CheckFloor returns a *TooOldError if a program is below the floor. The caller must know that the program is Troupe's, because those of
// Apache Mesos report no version either.
func CheckFloor(program, reported string) error {
	if Level(reported) >= Floor {
		return nil
	}
	return &TooOldError{program, reported}
}
