package appid

import (
	"slices"
	"strings"
)

// These separate the path of an app from a UUID in the IDs of its tasks, as in shop_web.instance-UUID._app.1.
const (
	InstanceInfix = ".instance-"
	RunInfix      = ".run-"
	PullInfix     = ".pull-"
)

// Infixes are reserved for the tasks of apps.
var Infixes = []string{InstanceInfix, RunInfix, PullInfix}

// JobPrefix begins the IDs of the tasks of jobs, which continue with TIME:ATTEMPT:NAME:ARGUMENTS.
const JobPrefix = "ct:"

const uuidLength = 36

// OfInstance returns the app or pod of an instance's task. It is empty for all other tasks.
func OfInstance(task string) string { return OfTask(task, InstanceInfix) }

// OfTask returns the app or pod of a task or executor whose ID has one of the given infixes. It is empty for all others.
func OfTask(id string, infixes ...string) string {
	if strings.HasPrefix(id, JobPrefix) { // The arguments of a job can contain anything.
		return ""
	}
	path, infix := cutTask(id)
	if !slices.Contains(infixes, infix) {
		return ""
	}
	return "/" + strings.ReplaceAll(path, "_", "/")
}

// cutTask searches from the end, because the name of an app can contain an infix. So can the name of a pod's container, which follows
// the UUID.
func cutTask(id string) (path, infix string) {
	for dot := strings.LastIndexByte(id, '.'); dot > 0; dot = strings.LastIndexByte(id, '.') {
		part := id[dot:]
		id = id[:dot]
		for _, infix := range Infixes {
			unique, found := strings.CutPrefix(part, infix)
			if found && (len(unique) == uuidLength || !strings.Contains(id, InstanceInfix)) {
				return id, infix
			}
		}
	}
	return "", ""
}
