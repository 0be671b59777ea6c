// Package snapshots contains the messages with which a cluster saves its volumes and its state in a repository of restic.
package snapshots

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/schedule"
)

const (
	// Path is the masters' endpoint for clients. JobsPath is that of masters and agents for each other.
	Path     = "/snapshots"
	JobsPath = "/snapshot-jobs"

	// SecretPrefix begins the names of the secrets with a Target. No client can read or change them.
	SecretPrefix = ".snapshots/"
	// RegistryKey is the key of the Record. It contains the number of the format.
	RegistryKey = "snapshots-1/record"
	// DrillKey is the key of an entry in the state of Marathon during a drill. Its value is the latest restored version of any app.
	DrillKey = "marathon/drill"

	// NotSetUp is the response to requests before the first setup.
	NotSetUp = "snapshots are not set up; an admin runs `sudo troupe snapshot setup`"
)

// An agent runs a job only while the leading master confirms its lease. The agent gives up earlier than the master, so a job
// has ended before the master starts one that conflicts with it.
const (
	RenewalInterval = 2 * time.Second
	AgentLease      = 40 * time.Second
	MasterLease     = 60 * time.Second
)

// Defaults returns the policy of a setup without further flags.
func Defaults() *Policy {
	return &Policy{Schedule: "0 2 * * *", Keep: &Keep{Hours: new(uint32(48)), Daily: new(uint32(7)), Weekly: new(uint32(4)), Monthly: new(uint32(6))}}
}

// ParseSchedule parses a cron expression in a time zone; empty: UTC.
func ParseSchedule(text, zone string, now time.Time) (*schedule.Schedule, error) {
	if len(strings.Fields(text)) != 5 && !strings.HasPrefix(text, "@") || strings.HasPrefix(text, "R") {
		return nil, fmt.Errorf("expected a cron expression with five fields, such as '0 2 * * *', not '%.80s'", text)
	}
	parsed, err := schedule.Parse(text, zone, now)
	if err != nil {
		return nil, err
	}
	if _, ok := parsed.After(now); !ok {
		return nil, errors.New("the schedule has no next run")
	}
	return parsed, nil
}

// credentials matches the user and password in the URL of a repository.
var credentials = pattern.Of(`(://[^/:@\s]*):\S*@`)

// Redact removes the passwords of URLs from a text.
func Redact(text string) string { return credentials().ReplaceAllString(text, "$1:***@") }
