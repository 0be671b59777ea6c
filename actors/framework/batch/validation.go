package batch

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/batch"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Limits of a job. Linux limits each argument and variable to 128 KB.
const (
	maxTasks   = 1000
	maxJobSize = 512 << 10
	maxText    = 120 << 10
	maxScript  = 2 << 20
	maxName    = 200
	maxAmount  = 1e9
	maxGrace   = 3600
	maxRetries = 100
)

// withDefaults returns a complete copy of a job, which can be nil.
func withDefaults(given *pb.Job) *pb.Job {
	spec := cmp.Or(proto.CloneOf(given), &pb.Job{})
	spec.Cpus, spec.Mem, spec.Tasks = cmp.Or(spec.Cpus, 1), cmp.Or(spec.Mem, 512), cmp.Or(spec.Tasks, 1)
	if spec.Name == "" && spec.Script == "" && len(spec.Command) > 0 {
		spec.Name = path.Base(spec.Command[0])
	}
	spec.Name = cmp.Or(spec.Name, "job")
	return spec
}

// validate returns the first reason why the tasks of a job would be invalid.
func (j *job) validate() error {
	spec := j.spec()
	firstLine, _, _ := strings.Cut(spec.Script, "\n")
	for _, rule := range []struct {
		broken  bool
		message string
	}{
		{spec.Image != "" && len(spec.Script) > maxText, "the script of a job in an image exceeds 120 KB; run it from an uploaded folder"},
		{len(spec.Script) > maxScript, "the script exceeds 2 MB; put its data into files"},
		{strings.Contains(spec.Script, "\x00"), "the script contains a null byte"},
		{j.bytes-len(spec.Script) > maxJobSize, "the job exceeds 512 KB without its script; put its data into files"},
		{len(spec.Name) > maxName || strings.ContainsFunc(spec.Name, unicode.IsControl), "name: expected one line of at most 200 bytes"},
		{spec.Script == "" && (len(spec.Command) == 0 || spec.Command[0] == ""), "the job needs a command or a script"},
		{strings.HasPrefix(spec.Script, "\uFEFF"), "the script begins with a byte order mark (BOM) instead of #!; save it as UTF-8 without one"},
		{spec.Script != "" && !strings.HasPrefix(spec.Script, "#!"), "the script must begin with #! and its interpreter, as in #!/bin/sh"},
		{strings.HasSuffix(firstLine, "\r"), "the script has DOS line breaks (\\r\\n); convert it with dos2unix"},
		{len(spec.Umask) > 3 || strings.Trim(spec.Umask, "01234567") != "", "umask: expected up to three octal digits"},
		{spec.Image == "" && (spec.User == "" || spec.Directory == ""), "a job without an image needs a user and a directory"},
		{spec.Directory != "" && !path.IsAbs(spec.Directory), "directory: expected an absolute path"},
		{spec.Image != "" && spec.Output+spec.Error != "", "a job in an image can't have files for its output; `troupe batch logs` shows it"},
		{spec.Upload != "" && (spec.Image == "" || spec.Directory != "" || !path.IsAbs(spec.Upload)), "upload: expected an absolute path, an image and no directory"},
		{!(spec.Cpus >= 0.01 && spec.Cpus <= maxAmount), "cpus: expected 0.01 to 1000000000"},
		{!(spec.Mem >= 1 && spec.Mem <= maxAmount), "mem: expected 1 to 1000000000 MB"},
		{spec.Tasks > maxTasks, "tasks: expected at most 1000; use an array for tasks that needn't run together"},
		{len(spec.Hosts) > maxTasks, "hosts: expected at most 1000"},
		{len(spec.Hosts) > 0 && spec.Tasks > 1 && !spec.Spread, "hosts: a gang with a list of hosts needs spread"},
		{slices.ContainsFunc(spec.Hosts, func(host string) bool { return j.hosts.excluded[host] }), "a host is both required and excluded"},
		{j.weight() > maxRunning, "the tasks of the gang exceed 64 MB together; use fewer variables or a shorter script"},
		{spec.Retries > maxRetries, "retries: expected at most 100"},
		{spec.GraceSeconds > maxGrace, "grace period: expected at most an hour"},
		{spec.WarningSignal != "" && !slices.Contains(pb.WarningSignals, spec.WarningSignal), "warning signal: expected one of " + strings.Join(pb.WarningSignals, ", ")},
		{spec.WarningSignal != "" && spec.TimeSeconds == 0, "a warning signal needs a time limit"},
	} {
		if rule.broken {
			return errors.New(rule.message)
		}
	}
	item := &pb.Item{Attempts: 1}
	for range spec.Tasks {
		item.Tasks = append(item.Tasks, &pb.Task{})
	}
	draft, err := j.task("", item, 0, j.need(), false)
	if err != nil {
		return err
	}
	return validateCommand(draft.Command)
}

// validateCommand refuses what Linux can't pass to a process.
func validateCommand(command *mesos.CommandInfo) error {
	isInvalid := func(value string) bool { return len(value) > maxText || strings.Contains(value, "\x00") }
	if isInvalid(command.GetValue()) || slices.ContainsFunc(command.Arguments, isInvalid) {
		return errors.New("the command exceeds 120 KB, or contains a null byte")
	}
	for _, variable := range command.Environment.Variables {
		switch name := variable.GetName(); {
		case name == "" || strings.ContainsAny(name, "=\x00"):
			return fmt.Errorf("invalid name of a variable: %.60q", name)
		case variable.Secret != nil && variable.Secret.GetReference().GetName() == "":
			return fmt.Errorf("variable %.60q: expected the name of a secret, such as lab/token", name)
		case name != framework.ScriptVariable && isInvalid(variable.GetValue()):
			return fmt.Errorf("the variable %.60q exceeds 120 KB, or contains a null byte", name)
		}
	}
	return nil
}
