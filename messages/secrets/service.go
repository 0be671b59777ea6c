package secrets

import (
	"fmt"
	"hash/crc32"
	"path"
	"strings"

	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// A secret such as shop/web__env.TOKEN contains a variable of the service /shop/web, and only the tasks of that service get it. A service
// is an app with its runs, or the job shop_web of the group /shop.

// variableInfix separates the service from the variable. The IDs of services contain no underscores.
const variableInfix = "__env."

// longestVariable leaves room for the service in the name of a secret.
const longestVariable = 100

// OfVariable returns the name of the secret for a variable of the service with this ID.
func OfVariable(service, variable string) string {
	valid := strings.Map(func(c rune) rune {
		if isForbidden(c) {
			return '-'
		}
		return c
	}, variable)
	if valid != variable || len(valid) > longestVariable {
		valid = fmt.Sprintf("%.*s-%08x", longestVariable, valid, crc32.ChecksumIEEE([]byte(variable)))
	}
	return Name(service) + variableInfix + valid
}

// ServiceOf returns the ID of the only service that may use a secret; empty if the secret is for a whole group.
func ServiceOf(source string) string {
	name := Name(source)
	if service, _, found := strings.Cut(path.Base(name), variableInfix); found && service != "" {
		return path.Join(Owner(name), service)
	}
	return ""
}

// User is an app, a job or a task that needs a secret.
type User struct {
	Group string
	// Service is the ID of the app, or the result of ServiceOfJob. It is empty for the tasks of other frameworks.
	Service  string
	Confined bool
}

// UserOf returns the user for the ID and the labels of a task. Like the labels, the ID counts only for frameworks that AreProvidedTo
// accepts.
func UserOf(taskID string, labels *mesos.Labels) User {
	return User{Group: GroupOf(labels), Service: serviceOfTask(taskID), Confined: IsConfined(labels)}
}

func serviceOfTask(id string) string {
	if rest, isOfJob := strings.CutPrefix(id, appid.JobPrefix); isOfJob {
		if parts := strings.SplitN(rest, ":", 4); len(parts) == 4 {
			return ServiceOfJob(parts[2])
		}
		return ""
	}
	return appid.OfTask(id, appid.Infixes...)
}

// ServiceOfJob returns the ID of the service that becomes the job with this name.
func ServiceOfJob(name string) string { return "/" + strings.ReplaceAll(name, "_", "/") }

// Check returns an error unless the user may use the stored secret with this source.
func (u User) Check(source string) error {
	if err := checkGroup(Name(source), u.Group, u.Confined); err != nil {
		return err
	}
	return u.CheckService(source)
}

// CheckService returns an error if a secret belongs to another service. A job of any group can have the name of a service, so the group
// must match too.
func (u User) CheckService(source string) error {
	if service := ServiceOf(source); service != "" && (service != u.Service || path.Dir(service) != u.Group) {
		return fmt.Errorf("the secret %s is only for the service %s; to share a value, use a secret of the group", Name(source), service)
	}
	return nil
}
