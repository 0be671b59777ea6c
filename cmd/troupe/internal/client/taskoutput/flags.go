package taskoutput

import (
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// DefineFlags defines the flags that select output.
func DefineFlags(command *cobra.Command) {
	set := command.Flags()
	set.BoolP("follow", "f", false, "print new output until the task finishes")
	lines := set.IntP("lines", "n", -1, "number of lines to print from the end of each file, also --tail; -1: all")
	set.IntVar(lines, "tail", -1, "")
	set.Lookup("tail").Hidden = true
	set.BoolP("previous", "p", false, "print the output of the task before, such as the instance that was replaced")
	set.Var(new(Age), "since", "print only output of this last period, such as 10m or 1d, or since a time such as '2026-12-01 08:00'")
	set.Var(new(Age), "until", "omit output of this last period, such as 8h, or after a time")
	set.String("grep", "", "print only lines that match this regular expression; (?i) at its beginning ignores case")
	set.Bool("timestamps", false, "print the time before each line")
}

// Options contains the values of these flags.
type Options struct {
	Follow, Previous, Timestamps bool
	Lines                        int
	// Since is the maximum age of the output, and Until the minimum age; 0: no limit.
	Since, Until time.Duration
	Grep         string
	command      *cobra.Command
}

// Of returns the options of a command for which DefineFlags was called.
func Of(command *cobra.Command) Options {
	set, o := command.Flags(), Options{command: command}
	o.Follow, _ = set.GetBool("follow") // The flags exist, with these types.
	o.Previous, _ = set.GetBool("previous")
	o.Timestamps, _ = set.GetBool("timestamps")
	o.Lines, _ = set.GetInt("lines")
	o.Grep, _ = set.GetString("grep")
	o.Since, o.Until = time.Duration(*set.Lookup("since").Value.(*Age)), time.Duration(*set.Lookup("until").Value.(*Age))
	return o
}

// Age is a flag for a duration, or for the time since a moment.
type Age time.Duration

func (a *Age) Set(text string) error {
	d, err := flags.ParseDuration(text)
	if at, isTime := parseTime(text); isTime {
		if d, err = time.Since(at), nil; d <= 0 {
			return errors.New("the time is in the future")
		}
	} else if err != nil {
		return errors.New("expected a duration such as 10m or 1d, or a time such as 2026-12-01, '2026-12-01 08:00' or '2026-12-01 08:00:00 UTC'")
	}
	if d <= 0 {
		err = errors.New("must be greater than zero")
	}
	*a = Age(d)
	return err
}

func (a *Age) String() string {
	if *a == 0 {
		return ""
	}
	return time.Duration(*a).String()
}

func (a *Age) Type() string { return "duration" }

// parseTime reads the times that commands and notifications print. Without a zone, they are local.
func parseTime(text string) (at time.Time, isTime bool) {
	zone := time.Local
	if rest, isUTC := strings.CutSuffix(text, " UTC"); isUTC {
		text, zone = rest, time.UTC
	}
	for _, layout := range []string{time.RFC3339, time.DateTime, "2006-01-02 15:04", "2006-01-02T15:04:05", time.DateOnly} {
		if at, err := time.ParseInLocation(layout, text, zone); err == nil {
			return at, true
		}
	}
	return at, false
}
