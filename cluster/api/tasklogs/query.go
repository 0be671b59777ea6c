// Package tasklogs searches the output of tasks on all agents, as long as it is on their disks.
//
//	found := tasklogs.Find(ctx, hosts, query)
//	for lines := range found.Search(ctx) { ... }
//	for _, failure := range found.Failures { ... }
//
// Each agent lists its matching tasks, filters their output (Scan), and sends the lines in the order of time (Serve). A
// client merges the responses (Found.Search). No step holds more than a few buffers per running task in memory.
package tasklogs

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Path is the endpoint of agents and masters.
const Path = "/task-logs"

// Query selects tasks and lines. Exactly one of App, Group, Job and Task is set.
type Query struct {
	App, Group, Job string
	// Task is an ID, its beginning, or the name of a task, app or job.
	Task string
	// Framework is an ID; empty: all.
	Framework string
	// Finished omits running tasks, and Running the others.
	Finished, Running bool
	// Since and Until are in seconds since 1970, and inclusive; 0: no limit.
	Since, Until int64
	// Grep is a regular expression for lines; empty: all.
	Grep string
	// Indented adds the indented lines that follow a matching one, such as those of a stack trace.
	Indented bool
	// Lines limits each stream of a task to its last matching lines, and Last all streams together; 0: no limit.
	Lines, Last int64
}

// maxTail limits Lines and Last, because agents hold these lines in memory.
const maxTail = 100_000

func (q *Query) texts() map[string]*string {
	return map[string]*string{"app": &q.App, "group": &q.Group, "job": &q.Job, "task": &q.Task, "framework_id": &q.Framework, "grep": &q.Grep}
}

func (q *Query) numbers() map[string]*int64 {
	return map[string]*int64{"since": &q.Since, "until": &q.Until, "lines": &q.Lines, "last": &q.Last}
}

func (q *Query) switches() map[string]*bool {
	return map[string]*bool{"finished": &q.Finished, "running": &q.Running, "indented": &q.Indented}
}

// ParseQuery reads and checks the parameters of a request.
func ParseQuery(values url.Values) (q Query, err error) {
	for name, field := range q.texts() {
		*field = values.Get(name)
	}
	for name, field := range q.numbers() {
		if text := values.Get(name); text != "" {
			if *field, err = strconv.ParseInt(text, 10, 64); err != nil || *field < 0 {
				return q, fmt.Errorf("%s must be a number of at least 0, not %q", name, text)
			}
		}
	}
	for name, field := range q.switches() {
		*field = values.Get(name) == "true"
	}
	return q, q.Check()
}

// Check returns an error if the query is invalid.
func (q Query) Check() error {
	switch selectors := slices.DeleteFunc([]string{q.App, q.Group, q.Job, q.Task}, func(s string) bool { return s == "" }); {
	case len(selectors) != 1:
		return errors.New("expected exactly one app, group, job or task")
	case max(q.Lines, q.Last) > maxTail:
		return fmt.Errorf("a search can be limited to at most %d lines; omit the limit to get all lines", maxTail)
	case q.Until > 0 && q.Until < q.Since:
		return errors.New("the period ends before it begins: until is earlier than since")
	}
	_, err := NewFilter(q.Grep)
	return err
}

func (q Query) values() url.Values {
	values := url.Values{}
	for name, field := range q.texts() {
		if *field != "" {
			values.Set(name, *field)
		}
	}
	for name, field := range q.numbers() {
		if *field != 0 {
			values.Set(name, strconv.FormatInt(*field, 10))
		}
	}
	for name, field := range q.switches() {
		if *field {
			values.Set(name, "true")
		}
	}
	return values
}

// Task is a task whose sandbox exists.
type Task struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	Framework string `json:"framework_id"`
	// App and Job are empty unless the task belongs to one.
	App string `json:"app,omitempty"`
	Job string `json:"job,omitempty"`
	// User and Group determine who may read the output.
	User  string `json:"user"`
	Group string `json:"group"`
	// Directory contains the output.
	Directory string `json:"directory"`
	// Started is when the sandbox was created, in nanoseconds since 1970. Written is the time of the last output.
	Started int64 `json:"started"`
	Written int64 `json:"written"`
	Running bool  `json:"running"`
	// Host is set by the client.
	Host *Host `json:"-"`
}

// AppOf returns the app whose instances, releases or other runs have IDs like this one, or "".
func AppOf(id string) string { return appid.OfTask(id, appid.InstanceInfix, appid.RunInfix) }

// MaySelect reports whether tasks of an executor can be selected. It saves reading the checkpoints of other apps and jobs.
func (q Query) MaySelect(executor string) bool {
	switch app := AppOf(executor); {
	case q.Task != "":
		return true
	case strings.HasPrefix(executor, appid.JobPrefix):
		return q.App == ""
	default:
		return app == "" || q.selectsApp(app)
	}
}

func (q Query) selectsApp(app string) bool {
	return q.App != "" && app == appid.Absolute(q.App) || q.Group != "" && appid.Inside(app, appid.Absolute(q.Group))
}

// Selects reports whether the query is about a task, regardless of the time.
func (q Query) Selects(t Task) bool {
	switch {
	case q.Framework != "" && t.Framework != q.Framework, q.Finished && t.Running, q.Running && !t.Running:
		return false
	case q.Task != "":
		return t.HasName(q.Task) || strings.HasPrefix(t.ID, q.Task) || strings.HasPrefix(strings.Replace(t.ID, ".instance-", ".", 1), q.Task)
	case t.Job != "":
		group := appid.Absolute(q.Group)
		return t.Job == q.Job || q.Group != "" && (t.Group == group || appid.Inside(t.Group, group))
	}
	return t.App != "" && q.selectsApp(t.App)
}

// HasName reports whether a text is the name of the task, or of its app, member or job.
func (t Task) HasName(name string) bool {
	parts := strings.Split(strings.Trim(name, "/"), "/")
	slices.Reverse(parts) // The tasks of the member /shop/etcd-1 are named etcd-1.shop.
	return name == t.Name || t.App != "" && strings.Join(parts, ".") == t.Name || name == t.Job || t.App == appid.Absolute(name)
}

// Covers reports whether a task can have written output in the period of the query.
func (q Query) Covers(t Task) bool {
	const second = 1e9 // File systems use a coarse clock, which can be slightly behind.
	return (t.Running || t.Written/second+1 >= q.Since) && (q.Until == 0 || t.Started/second <= q.Until)
}
