package ledger

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Book contains the ledgers of all frameworks and the lives of all tasks. It reads the files while they grow.
type Book struct {
	ledgers []Tail
	lives   Tail
	early   []Life // of tasks whose launch has not been read yet
	tasks   map[string]*Task
	faults  []string
	excuses []excuse
}

// excuse is a period in which tasks on a host had a reason to fail.
type excuse struct {
	host     string
	from, to time.Time
}

// Excuse allows tasks on a host to fail in a period, for example because the disk was full.
func (b *Book) Excuse(host string, from, to time.Time) {
	b.excuses = append(b.excuses, excuse{host, from, to})
}

func (b *Book) mayFail(t *Task) bool {
	return slices.ContainsFunc(b.excuses, func(e excuse) bool {
		return e.host == t.Launch.Host && t.Terminal.After(e.from) && t.Terminal.Before(e.to)
	})
}

// NewBook returns a book for these files.
func NewBook(lives string, ledgers ...string) *Book {
	b := &Book{lives: Tail{Path: lives}, tasks: map[string]*Task{}}
	for _, path := range ledgers {
		b.ledgers = append(b.ledgers, Tail{Path: path})
	}
	return b
}

// Read reads what was written since the last call. It reads the lives both before and after the ledgers: the ledgers
// then contain the launch of every task in the first part, and the lives contain the end of every task whose end is in
// a ledger.
func (b *Book) Read() error {
	before, err := b.readLives()
	if err != nil {
		return err
	}
	for i := range b.ledgers {
		if err := b.ledgers[i].records(func(r Record) { b.note(i, r) }); err != nil {
			return err
		}
	}
	after, err := b.readLives()
	if err != nil {
		return err
	}
	for _, l := range slices.Concat(b.early, before) {
		if t := b.tasks[l.Task]; t != nil {
			b.fault(t.lived(l))
		} else {
			b.fault(fmt.Errorf("task %s %s, but no framework launched it", l.Task, l.Event))
		}
	}
	b.early = nil
	for _, l := range after {
		if t := b.tasks[l.Task]; t != nil {
			b.fault(t.lived(l))
		} else {
			b.early = append(b.early, l)
		}
	}
	return nil
}

func (b *Book) readLives() (lived []Life, err error) {
	err = b.lives.Next(func(line []byte) error {
		l, err := ParseLife(line)
		lived = append(lived, l)
		return err
	})
	return lived, err
}

func (b *Book) note(framework int, r Record) {
	t := b.tasks[r.Task]
	switch {
	case r.Launch != nil:
		b.tasks[r.Task] = &Task{
			ID: r.Task, Framework: framework, Launch: *r.Launch, Launched: r.At, State: mesos.TaskState_TASK_STAGING,
			acknowledged: mesos.TaskState_TASK_STAGING,
		}
	case t == nil:
		b.fault(fmt.Errorf("framework %d received %s for task %s, which it did not launch", framework, r.State, r.Task))
	case r.Kill:
		t.Kill = true
	default:
		b.fault(t.update(r))
	}
}

func (b *Book) fault(err error) {
	if err != nil {
		b.faults = append(b.faults, err.Error())
	}
}

// Tasks returns all tasks in launch order.
func (b *Book) Tasks() []*Task {
	return slices.SortedFunc(maps.Values(b.tasks), func(a, b *Task) int {
		return cmp.Or(a.Launched.Compare(b.Launched), cmp.Compare(a.ID, b.ID))
	})
}

// Task returns the task with this ID; nil if no framework launched it.
func (b *Book) Task(id string) *Task { return b.tasks[id] }

// Histories returns contradictions in the ledgers and lives: an acknowledged state that was reverted, a task that ran
// twice, or a task that no framework launched.
func (b *Book) Histories() []string { return slices.Clone(b.faults) }

// Outcomes returns the tasks whose frameworks received a wrong terminal state.
func (b *Book) Outcomes() []string {
	var wrong []string
	for _, t := range b.Tasks() {
		if err := t.Verdict(b.mayFail(t)); err != nil {
			wrong = append(wrong, err.Error())
		}
	}
	return wrong
}

// Unreported returns the tasks that ended before a time, but whose frameworks have received no terminal state.
func (b *Book) Unreported(before time.Time) []string {
	var lost []string
	for _, t := range b.Tasks() {
		if !t.Ended.IsZero() && t.Ended.Before(before) && !t.State.IsTerminal() {
			lost = append(lost, fmt.Sprintf("task %s ended %v after the machine started, but its framework considers it %s",
				t.ID, t.Ended.Sub(time.Unix(0, 0)), t.State))
		}
	}
	return lost
}

// Overlaps returns the ports of hosts that two tasks had at the same time. Call it only when the frameworks have the
// current state of all their tasks: a task that has not recorded its end counts as running until its framework receives
// a terminal state.
func (b *Book) Overlaps() []string {
	type place struct {
		host string
		port uint64
	}
	tenants := map[place][]*Task{}
	for _, t := range b.Tasks() {
		if len(t.Began) > 0 {
			at := place{t.Launch.Host, t.Launch.Port}
			tenants[at] = append(tenants[at], t)
		}
	}
	var overlaps []string
	for at, list := range tenants {
		slices.SortFunc(list, func(a, b *Task) int { return a.Began[0].Compare(b.Began[0]) })
		for i, next := range list[1:] {
			former := list[i]
			runs := former.Ended.IsZero() && !former.State.IsTerminal()
			if runs || next.Began[0].Before(former.Ended) {
				overlaps = append(overlaps, fmt.Sprintf("port %d of %s was assigned to both task %s and task %s",
					at.port, at.host, former.ID, next.ID))
			}
		}
	}
	slices.Sort(overlaps)
	return overlaps
}
