// Package batch contains the messages of the batch queue, and the formats that the queue and its clients share.
package batch

import (
	"cmp"
	"fmt"
	"iter"
	"path"
	"strings"
)

// Service is the name of the queue's framework.
const Service = "troupe-batch"

// UploadCopy is the name of the copy of Job.Upload in a sandbox.
const UploadCopy = "upload"

// KeepUploadLabel is the label of a task whose changes to /upload the agent moves to UploadCopy when the container has ended.
const KeepUploadLabel = "TROUPE_KEEP_UPLOAD"

// RunsInUpload reports whether a job works in the uploaded folder of its image, instead of in a copy.
func (j *Job) RunsInUpload() bool {
	return j.GetImage() != "" && strings.HasPrefix(path.Clean(j.Directory)+"/", "/"+UploadCopy+"/")
}

// RestoredKey is the key of the entry that a restore adds to the state of the queue. Its value is a Submission with the time of the
// backup, and with the highest ID in the replaced state if that is known.
const RestoredKey = "batch/restored"

// Error implements error.
func (r *Refused) Error() string { return r.GetMessage() }

// Ended reports whether the state changes only by a retry.
func (s State) Ended() bool { return s != State_WAITING && s != State_RUNNING }

// AttemptID returns the common beginning of the task IDs of an item's latest attempt.
func AttemptID(job uint32, item *Item) string {
	return fmt.Sprintf("batch-%d-%d.%d", job, item.Index, item.Attempts)
}

// TaskID returns the ID of a task of an attempt.
func TaskID(attempt string, rank int) string { return fmt.Sprintf("%s.%d", attempt, rank) }

// AllItems iterates over the items of a job by index, including those that the queue doesn't store.
func (s *Status) AllItems() iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		array, _ := ParseArray(s.GetJob().GetArray()) // The queue has validated it.
		stored := s.Items
		for position := range array.Len() {
			item := &Item{Index: array.At(position)}
			switch {
			case len(stored) > 0 && stored[0].Index == item.Index:
				item, stored = stored[0], stored[1:]
			case position < s.Progress.GetNext():
				item.State, item.Outcome, item.Attempts = State_SUCCEEDED, Outcome_SUCCESS, 1
			case s.Progress.GetCanceled() != "":
				item.State = State_CANCELED
			}
			if !yield(item) {
				return
			}
		}
	}
}

// Unfold prepares a status with items for clients that can't call AllItems and File. It adds the first items that the queue doesn't
// store, up to a limit, and the output files of each item's first task.
func (s *Status) Unfold(limit int) {
	var items []*Item
	stored := s.Items
	for item := range s.AllItems() {
		if len(stored) > 0 && item == stored[0] {
			stored = stored[1:]
		} else if limit--; limit < 0 {
			break
		}
		items = append(items, item)
	}
	s.Items = append(items, stored...)
	s.OutputFiles, s.ErrorFiles = s.files(s.Job.Output), s.files(cmp.Or(s.Job.Error, s.Job.Output))
}

func (s *Status) files(pattern string) map[uint32]string {
	files := map[uint32]string{}
	for _, item := range s.Items {
		if pattern != "" && item.Attempts > 0 {
			files[item.Index] = s.File(pattern, item, 0)
		}
	}
	return files
}

// Placeholders returns the values for Expand in a task of an item.
func Placeholders(id uint32, job *Job, item *Item, rank int) map[byte]string {
	values := map[byte]string{
		'A': fmt.Sprint(id), 'a': fmt.Sprint(item.Index), 'j': fmt.Sprint(id), 't': fmt.Sprint(rank), 'x': job.Name, 'u': job.User,
		'r': fmt.Sprint(max(item.Attempts, 1) - 1), 'N': "HOST", 'H': "HOSTS", 's': "batch",
	}
	if job.Array != "" {
		values['j'] += "_" + values['a']
	}
	values['J'], values['n'] = values['j'], values['t']
	if rank < len(item.Tasks) {
		var hosts []string
		for _, task := range item.Tasks {
			hosts = append(hosts, task.Host)
		}
		values['N'], values['H'] = hosts[rank], strings.Join(hosts, ",")
	}
	return values
}

// WithNumber sets the placeholders %j and %J to the number of an item, unless the number is 0. It modifies and returns values.
func WithNumber(values map[byte]string, number uint32) map[byte]string {
	if number != 0 {
		values['j'], values['J'] = fmt.Sprint(number), fmt.Sprint(number)
	}
	return values
}

// Number returns the number of an item; 0 if it has none.
func (s *Status) Number(item *Item) uint32 {
	array, _ := ParseArray(s.GetJob().GetArray()) // The queue has validated it.
	return array.Number(s.FirstNumber, item.Index)
}

// File returns the path for Job.Output or Job.Error in a task of an item.
func (s *Status) File(pattern string, item *Item, rank int) string {
	file, _ := Expand(pattern, WithNumber(Placeholders(s.Id, s.Job, item, rank), s.Number(item))) // The queue has validated it.
	if file == "" || path.IsAbs(file) {
		return file
	}
	return path.Join(s.Job.Directory, file)
}

// Expand replaces placeholders such as %a by their values. With a number, as in %4a, the value is padded with zeros. %% is a
// percent sign.
func Expand(pattern string, values map[byte]string) (string, error) {
	var expanded strings.Builder
	for rest := pattern; ; rest = rest[1:] {
		before, after, found := strings.Cut(rest, "%")
		if expanded.WriteString(before); !found {
			return expanded.String(), nil
		}
		width := 0
		for rest = after; len(rest) > 1 && rest[0] >= '0' && rest[0] <= '9'; rest = rest[1:] {
			width = min(10*width+int(rest[0]-'0'), 10) // Slurm has the same limit.
		}
		if rest == "" {
			return "", fmt.Errorf("%q ends with %%; write %%%% for a percent sign", pattern)
		}
		value, known := values[rest[0]]
		if rest[0] == '%' {
			value = "%"
		} else if !known {
			return "", fmt.Errorf("unknown placeholder %%%.1s in %q; write %%%% for a percent sign", rest, pattern)
		}
		expanded.WriteString(strings.Repeat("0", max(0, width-len(value))) + value)
	}
}

// WarningSignals are the values of Job.WarningSignal.
var WarningSignals = []string{"HUP", "INT", "QUIT", "USR1", "USR2", "ALRM", "TERM", "URG", "XCPU"}

// WarningDelay returns the seconds from the start of an attempt to its warning. If the warning would precede the start, it comes
// after half of the limit, when the program can handle it.
func WarningDelay(limit, before uint32) uint32 {
	if before >= limit {
		return limit - limit/2
	}
	return limit - before
}

// StoppedMessage is the message of an attempt that the cluster has stopped, as opposed to one that has lost a host.
const StoppedMessage = "stopped for a service, by a drain, by an operator, or by a host without a master"

// Crowded is the code of the reason of a job that doesn't fit next to the services.
const Crowded = "crowded"

// KeepingOldDirectory returns a shell command that runs one with cd, and leaves the user's value of OLDPWD. It replaces the arguments.
func KeepingOldDirectory(cd string) string {
	return `set -- "$OLDPWD"; ` + cd + `; OLDPWD=$1; [ "$1" ] || unset OLDPWD`
}

// FunctionsVariable carries the functions that Bash has exported, whose own variables other shells remove from the environment. It
// contains commands for Bash that export them again, and then execute the arguments.
const FunctionsVariable = "TROUPE_BATCH_FUNCTIONS"

// Exec is the shell's exec for a user's program, which gets the functions in FunctionsVariable. Bash reads no startup files.
const Exec = `exec ${` + FunctionsVariable + `:+/bin/bash --norc -pc 'eval "$` + FunctionsVariable + `"' bash}`

// StepVariable marks the processes of a step. Its value begins with the IDs of their framework and task, each followed by a slash.
const StepVariable = "TROUPE_BATCH_STEP"

// MarkedFunction defines the shell function marked, which prints the IDs of the processes whose environment contains its argument. The oldest
// come first: a shell that gets a signal after its child could run its next command, and mistake an incomplete result for a complete one.
const MarkedFunction = `marked() { command -p sed 's/ .*) / /' /dev/null $(command -p grep -lsF "$1" /proc/[0-9]*/environ | command -p sed s/environ/stat/) ` +
	`2> /dev/null | command -p sort -k21,21n -k1,1n | command -p cut -d' ' -f1; }; `

// StepTrap is a shell command for a task that only keeps resources. Its steps are sessions, which the agent would kill without
// notice when the task ends. So the task passes SIGTERM on to them, and waits.
const StepTrap = MarkedFunction + `steps() { marked "` + StepVariable +
	`=$TROUPE_BATCH_FRAMEWORK/batch-$TROUPE_BATCH_JOB-$TROUPE_BATCH_INDEX.$TROUPE_BATCH_ATTEMPT.$TROUPE_BATCH_NODE/"; }; ` +
	`trap 'kill $(steps) 2> /dev/null; while [ "$(steps)" ]; do command -p sleep 0.2; done; exit 143' TERM`
