package main

import (
	"bufio"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// This file has the client of the random operator's apps, and its model of the rows that they have acknowledged.

// writerScript is the program of all apps and jobs. It is connected to the client, sends the rows that it finds, and then
// appends and acknowledges each number that it receives. Like a database, it still writes while it shuts down.
const writerScript = `
append() { read -r row && echo "$row" >> /data/rows && busybox sync -d /data/rows && echo "$row"; }
trap 'append; append; exit' TERM
read -r begin
echo "$1 $2 $MESOS_TASK_ID"
echo $(cat /data/rows 2> /dev/null)
while append; do :; done
`

const (
	// jobRows is the number of rows that a run of the job writes.
	jobRows = 3
	// evictionTimeout is how long two copies may be written after their hosts are connected again.
	evictionTimeout = time.Minute
)

// A state is a content that a volume may have: its rows, with the times at which they were acknowledged. A volume has several
// states while the outcome of a restore or of `troupe volume use` is unknown.
type state struct {
	rows  map[int]time.Time
	since time.Time
}

func newState(rows []int, since time.Time) *state {
	s := &state{rows: map[int]time.Time{}, since: since}
	for _, row := range rows {
		s.rows[row] = time.Time{}
	}
	return s
}

// writer is a task that has connected to the client.
type writer struct {
	volume, task, host string
	isApp              bool
	started            time.Time
	states             []*state // those that it has started on
	written            int
}

// rowModel checks the rows with which writers start, and which writers run at the same time.
type rowModel struct {
	fail func(format string, arguments ...any)

	sync.Mutex
	states       map[string][]*state
	acknowledged map[int]time.Time
	// origins contains the first rows of all contents that a volume was meant to have.
	origins map[string][]int
	writers []*writer
	// unwitnessed means that the masters were restored while a disk was missing, so that nothing may know the latest rows.
	unwitnessed bool
	// connected is the time since which all agents and masters run; zero while they don't.
	connected time.Time
	lastRow   int
	counts    map[string]int
}

func newRowModel(fail func(string, ...any)) *rowModel {
	return &rowModel{fail: fail, states: map[string][]*state{}, acknowledged: map[int]time.Time{}, origins: map[string][]int{}, counts: map[string]int{}}
}

func (m *rowModel) locked(do func()) {
	m.Lock()
	defer m.Unlock()
	do()
}

// allow adds a state before a command that replaces the rows of a volume.
func (m *rowModel) allow(volume string, rows []int, since time.Time) *state {
	s := newState(rows, since)
	m.states[volume] = append(m.states[volume], s)
	m.origins[volume] = append(m.origins[volume], rows[:min(1, len(rows))]...)
	return s
}

// keep removes the other states of a volume.
func (m *rowModel) keep(volume string, kept func(*state) bool) {
	m.states[volume] = slices.DeleteFunc(m.states[volume], func(s *state) bool { return !kept(s) })
}

// difference compares a state with the rows that a writer has read after the given time.
func (m *rowModel) difference(s *state, rows []int, read time.Time) (missing, extra []int) {
	found := newState(rows, read).rows
	for _, row := range slices.Sorted(maps.Keys(s.rows)) {
		if _, has := found[row]; !has && s.rows[row].Before(read) {
			missing = append(missing, row)
		}
	}
	for _, row := range rows {
		_, expected := s.rows[row]
		if at, known := m.acknowledged[row]; !expected && (row < 0 || known && at.Before(s.since)) {
			extra = append(extra, row)
		}
	}
	return missing, extra
}

// start checks that a writer has found one of the states of its volume.
func (m *rowModel) start(w *writer, rows []int) {
	var differences []string
	for _, s := range m.states[w.volume] {
		if missing, extra := m.difference(s, rows, w.started); missing != nil || extra != nil {
			differences = append(differences, fmt.Sprintf("it lacks %v, and has %v in addition", missing, extra))
		} else {
			w.states = append(w.states, s)
		}
	}
	switch {
	case w.states != nil:
	case m.unwitnessed && len(rows) > 0 && slices.Contains(m.origins[w.volume], rows[0]):
		w.states = []*state{m.allow(w.volume, rows, w.started)}
		m.counts["starts on older rows that nothing could recognize"]++
	default:
		m.fail("rows: %s on %s starts with %d rows of %s: %s", w.task, w.host, len(rows), w.volume, strings.Join(differences, "; or "))
	}
	m.writers = append(m.writers, w)
	m.counts["starts of "+map[bool]string{true: "apps", false: "the job"}[w.isApp]]++
}

// acknowledge records a row, and checks that no later writer had started when it was sent.
func (m *rowModel) acknowledge(w *writer, row int, sent, now time.Time) {
	m.acknowledged[row] = now
	w.written++
	for _, s := range w.states {
		if len(s.rows) == 0 {
			m.origins[w.volume] = append(m.origins[w.volume], row)
		}
		s.rows[row] = now
	}
	for _, later := range m.writers {
		switch {
		case later.volume != w.volume || !later.started.After(w.started) || !sent.After(later.started):
		case later.host == w.host && later.isApp && w.isApp:
			m.fail("writers: %s and %s both write to %s on %s", w.task, later.task, w.volume, w.host)
		case later.host != w.host && !m.connected.IsZero() && min(sent.Sub(m.connected), sent.Sub(later.started)) > evictionTimeout:
			m.fail("writers: %s is written on %s by %s, and on %s by %s", w.volume, w.host, w.task, later.host, later.task)
		}
	}
}

func (m *rowModel) remove(ended func(*writer) bool) { m.writers = slices.DeleteFunc(m.writers, ended) }

func (m *rowModel) count(name string) int {
	m.Lock()
	defer m.Unlock()
	return m.counts[name]
}

// writersOf returns copies of the connected writers of a volume.
func (m *rowModel) writersOf(volume string) (found []writer) {
	m.Lock()
	defer m.Unlock()
	for _, w := range m.writers {
		if w.volume == volume {
			found = append(found, *w)
		}
	}
	return found
}

// serveWriters starts the registry with the image writer, and the client.
func (s *site) serveWriters(m *rowModel) {
	s.serveImages(map[string]v1.Image{"writer": imagetest.Image(s.t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(s.t),
		imagetest.Layer(s.t, imagetest.File("writer", writerScript)))})
	listener, err := net.Listen("tcp", "10.0.0.254:7000")
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			connection, err := listener.Accept()
			if err != nil {
				return
			}
			go m.serve(connection)
		}
	}()
}

// serve sends a row each second to one writer.
func (m *rowModel) serve(connection net.Conn) {
	defer connection.Close()
	w, kind := &writer{started: time.Now()}, ""
	w.host, _, _ = net.SplitHostPort(connection.RemoteAddr().String())
	fmt.Fprintln(connection, "begin") // The writer reads its rows only now.
	lines := bufio.NewScanner(connection)
	if lines.Scan(); lines.Text() == "" {
		return
	}
	fmt.Sscan(lines.Text(), &kind, &w.volume, &w.task)
	if w.isApp = kind == "app"; !lines.Scan() {
		return
	}
	rows := parseRows(lines.Text())
	logf("  %s starts on %s with %d rows", w.task, w.host, len(rows))
	m.locked(func() { m.start(w, rows) })
	defer m.locked(func() { m.remove(func(other *writer) bool { return other == w }) })

	for count, pace := 0, time.Tick(time.Second); w.isApp || count < jobRows; count++ {
		var row int
		m.locked(func() { m.lastRow++; row = m.lastRow })
		sent := time.Now()
		if fmt.Fprintln(connection, row); !lines.Scan() || lines.Text() != strconv.Itoa(row) {
			return
		}
		m.locked(func() { m.acknowledge(w, row, sent, time.Now()) })
		<-pace
	}
	m.locked(func() { m.counts["runs of the job"]++ })
}

func parseRows(text string) (rows []int) {
	for field := range strings.FieldsSeq(text) {
		if row, err := strconv.Atoi(field); err == nil {
			rows = append(rows, row)
		}
	}
	return rows
}

// The model finds each kind of violation. In all cases, the app db on host1 has acknowledged the row 2 after it found the row 1.
func TestRowModel(t *testing.T) {
	at := func(seconds int) time.Time { return time.Unix(int64(1000+seconds), 0) }
	next := func(host string) *writer {
		return &writer{volume: "data", task: "pg", host: host, isApp: true, started: at(10)}
	}
	for name, test := range map[string]struct {
		events func(m *rowModel, db *writer)
		want   string
	}{
		"all rows":           {func(m *rowModel, _ *writer) { m.start(next("host1"), []int{1, 2}) }, ""},
		"unacknowledged row": {func(m *rowModel, _ *writer) { m.start(next("host1"), []int{1, 2, 3}) }, ""},
		"older copy":         {func(m *rowModel, _ *writer) { m.start(next("host1"), []int{1}) }, "lacks [2]"},
		"foreign rows":       {func(m *rowModel, _ *writer) { m.start(next("host1"), []int{-1, 1, 2}) }, "has [-1]"},
		"empty volume without a witness": {func(m *rowModel, _ *writer) {
			m.unwitnessed = true
			m.start(next("host1"), nil)
		}, "lacks [1 2]"},
		"restore without effect": {func(m *rowModel, _ *writer) {
			restored := m.allow("data", []int{1}, at(5))
			m.keep("data", func(s *state) bool { return s == restored })
			m.start(next("host1"), []int{1, 2})
		}, "has [2]"},
		"two apps": {func(m *rowModel, db *writer) {
			m.start(next("host1"), []int{1, 2})
			m.acknowledge(db, 3, at(11), at(11))
		}, "both write"},
		"two copies": {func(m *rowModel, db *writer) {
			m.connected = at(0)
			m.start(next("host2"), []int{1, 2})
			m.acknowledge(db, 3, at(80), at(80))
		}, "is written on host1"},
	} {
		var got string
		m := newRowModel(func(format string, arguments ...any) { got += fmt.Sprintf(format, arguments...) })
		m.allow("data", []int{1}, at(0))
		db := &writer{volume: "data", task: "db", host: "host1", isApp: true, started: at(1)}
		m.start(db, []int{1})
		m.acknowledge(db, 2, at(2), at(2))
		if test.events(m, db); !strings.Contains(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%s: the violation is %q, want %q", name, got, test.want)
		}
	}
}
