// Command extended is troupe with custom extensions. It is an example for a program in your own repository. Each
// extension is a type with one or two methods, registered with a name that users select with a flag.
package main

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/hooks"
	"github.com/troupe-project/troupe/cmd/troupe/program"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/isolators"
	"github.com/troupe-project/troupe/isolation/secret"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

func init() {
	access.RegisterAuthenticator("proxy", func(access.Setup) (access.Authenticator, error) { return proxy{os.Getenv("PROXY_KEY")}, nil })
	access.RegisterAuthorizer("readers", func(access.Setup) (access.Authorizer, error) { return readers{}, nil })
	access.RegisterNodeAuthenticator("ticket", func(access.Setup) (access.NodeAuthenticator, error) { return ticket(os.Getenv("TICKET")), nil })
	access.RegisterAuthenticatee("ticket", func(string, zerolog.Logger) (access.Authenticatee, error) { return ticket(os.Getenv("TICKET")), nil })
	secret.Register(secret.Kind{Name: "environment", About: "environment:PREFIX finds the secret NAME in the agent's variable PREFIXNAME",
		New: func(prefix string) (secret.Resolver, error) { return environment(prefix), nil }})
	hooks.Register("owner", func() (hooks.Hook, error) { return owner{}, nil })
	isolators.Register(isolators.Kind{Name: "posix/files", About: "limits how many files a container has open: its label files, or 256",
		New: func(isolators.Options) (container.Isolator, error) { return files{}, nil }})
	container.RegisterHook("host", func() (container.Hook, error) { return host{}, nil })
	container.RegisterLogger("folder", func() (container.Logger, error) { return folder(os.Getenv("TASK_LOGS")), nil })
}

func main() { program.Main() }

// proxy trusts a web server that authenticates users and adds their names to requests (--http_authenticators=proxy).
type proxy struct{ key string }

func (p proxy) Authenticate(r *http.Request) (access.Principal, error) {
	name := r.Header.Get("X-Forwarded-User")
	if p.key == "" || name == "" || r.Header.Get("X-Proxy-Key") != p.key {
		return access.Principal{}, errors.New("it does not come from the proxy")
	}
	return access.Principal{Name: name}, nil
}

func (proxy) Challenge(realm string, _ error) string { return `Proxy realm="` + realm + `"` }

// ticket accepts agents that have the same ticket as the master (--authenticators=ticket, and --authenticatee=ticket on
// agents). The ticket is sent over the network, so use TLS.
type ticket string

func (t ticket) Begin() (string, access.Proof)                      { return "ticket", t }
func (t ticket) Answer(string) (string, error)                      { return string(t), nil }
func (t ticket) Examine(string) (string, access.Examination, error) { return "show it", t, nil }

func (t ticket) Judge(shown string) (access.Principal, string) {
	if t == "" || subtle.ConstantTimeCompare([]byte(t), []byte(shown)) == 0 {
		return access.Principal{}, "no"
	}
	return access.Principal{Name: "ticket holder"}, "yes"
}

func (t ticket) Accept(verdict string) error {
	if verdict != "yes" {
		return access.ErrRefused
	}
	return nil
}

// readers allows everybody to read data and run tasks, and only "admin" to change the cluster (--authorizers=readers).
type readers struct{}

func (readers) Rights(who access.Principal, what rights.Action) *local.Rights {
	switch what {
	case rights.ViewFramework, rights.ViewTask, rights.ViewExecutor, rights.ViewRole, rights.GetEndpoint,
		rights.RegisterAgent, rights.RegisterFramework, rights.RunTask:
		return nil // everything
	}
	return &local.Rights{Otherwise: who.Name == "admin"}
}

// environment reads secrets from the agent's environment variables (--secret_resolver=environment:PREFIX).
type environment string

func (prefix environment) Resolve(_ context.Context, reference *mesos.Secret_Reference) ([]byte, error) {
	value, found := os.LookupEnv(string(prefix) + reference.GetName())
	if !found {
		return nil, errors.New("the agent has no such variable")
	}
	return []byte(value), nil
}

// owner adds a label with the framework to each task, and reports lost agents (--hooks=owner on masters).
type owner struct{}

func (owner) Launch(_ context.Context, task *mesos.TaskInfo, framework *mesos.FrameworkInfo, _ *mesos.AgentInfo) error {
	if task.Labels == nil {
		task.Labels = &mesos.Labels{}
	}
	task.Labels.Labels = append(task.Labels.Labels, &mesos.Label{Key: new("owner"), Value: new(framework.GetName())})
	return nil
}

func (owner) AgentLost(agent *mesos.AgentInfo) {
	fmt.Fprintln(os.Stderr, "call somebody:", agent.GetHostname(), "is lost")
}

// files limits the number of open files of a container (--isolation=posix/cpu,posix/mem,posix/files).
type files struct{ container.Defaults }

func (files) Name() string { return "posix/files" }

func (files) Shape(_ context.Context, launch *container.Launch) (err error) {
	most := uint64(256)
	for _, label := range launch.Order.GetLabels().GetLabels() {
		if label.GetKey() != "files" {
			continue
		}
		if most, err = strconv.ParseUint(label.GetValue(), 10, 32); err != nil {
			return fmt.Errorf("the label files is %q: expected a number", label.GetValue())
		}
	}
	launch.Spec.Limits = append(launch.Spec.Limits, shim.Limit{Resource: syscall.RLIMIT_NOFILE, Soft: most, Hard: most})
	return nil
}

// host adds an environment variable with the hostname to tasks (--hooks=host on agents).
type host struct{}

func (host) Environment(context.Context, *local.LaunchContainer) (map[string]string, error) {
	name, err := os.Hostname()
	return map[string]string{"AGENT_HOST": name}, err
}

func (host) Removed(*mesos.ContainerID) {}

// folder collects the output of all tasks in one directory (--container_logger=folder).
type folder string

func (f folder) Open(_ context.Context, order *local.LaunchContainer) (stdout, stderr *os.File, err error) {
	name := cmp.Or(order.GetTaskId().GetValue(), order.GetExecutorId().GetValue())
	if stdout, err = f.open(name + ".out"); err != nil {
		return nil, nil, err
	}
	if stderr, err = f.open(name + ".err"); err != nil {
		return nil, nil, errors.Join(err, stdout.Close())
	}
	return stdout, stderr, nil
}

func (f folder) open(name string) (*os.File, error) {
	return os.OpenFile(filepath.Join(string(f), name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
}
