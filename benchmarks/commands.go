package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cluster/webui/chromium"
)

// The rules for all rows: ten times the size costs at most twelve times as much, and a command that only reads takes four round trips.
const sizeFactor, growthGoal, tripsGoal = 10, 12, 4

// A scene is a cluster in which rows run one after another, once at the usual size and once at ten times that.
type scene struct {
	size int
	// things names what the size counts.
	things  string
	prepare func(context.Context, *stage)
	rows    []row
}

// A row is a command line, "GET PATH" for a route of the master, or "page PATH TEXT" for a page of the web UI until it shows the text.
type row struct {
	line string
	kind rowKind
	// usualGoal and largeGoal limit the time at each size, in milliseconds.
	usualGoal, largeGoal float64
	// showsGrowth gives the row its own goal, in addition to that for the worst row.
	showsGrowth bool
}

type rowKind int

const (
	reads rowKind = iota
	// copies only reads, but needs requests for each file.
	copies
	// repeatable changes something, and costs the same each time.
	repeatable
	// changes runs once, and not through SSH.
	changes
	// prepares is like changes, but later rows need it.
	prepares
)

// stage is a scene at one size.
type stage struct {
	*environment
	size    int
	work    string // the working directory of commands
	master  *daemon
	daemons []*daemon
	// settle waits for the effects of a change.
	settle func()
	page   *chromium.Page
}

// spending is what one run of a row has used.
type spending struct {
	time, cpu time.Duration
	megabytes float64
	// remote is the time through SSH, and trips are its requests.
	remote time.Duration
	trips  [][]string
}

// outcome is a row at both sizes.
type outcome struct {
	row
	scene        *scene
	usual, large spending
}

func measureCommands(ctx context.Context, e *environment) []report.Measurement {
	selected, err := regexp.Compile(e.rows)
	if err != nil {
		check(fmt.Errorf("flag --rows: %w", err))
	}
	remote := e.startSSHHost(ctx)
	defer remote.Close()
	var all []outcome
	for _, one := range scenes {
		isSelected := func(r row) bool { return selected.MatchString(one.title(r)) }
		if !slices.ContainsFunc(one.rows, isSelected) {
			continue
		}
		usual, large := e.play(ctx, one, one.size, isSelected, remote), e.play(ctx, one, sizeFactor*one.size, isSelected, remote)
		for i, r := range one.rows {
			if isSelected(r) {
				all = append(all, outcome{r, one, usual[i], large[i]})
			}
		}
	}
	if all == nil {
		check(fmt.Errorf("flag --rows: %q matches no row, such as %q", e.rows, scenes[0].title(scenes[0].rows[0])))
	}
	return rank(all)
}

func (s *scene) title(r row) string {
	return fmt.Sprintf("`%s`, %d and %d %s", r.line, s.size, sizeFactor*s.size, s.things)
}

// play returns the spending of each row.
func (e *environment) play(ctx context.Context, one *scene, size int, isSelected func(row) bool, remote *sshHost) []spending {
	own := *e
	own.running = nil
	own.dir = e.folder("scene")
	defer own.close()
	s := &stage{environment: &own, size: size, work: own.folder("work"), settle: func() {}}
	one.prepare(ctx, s)
	spent := make([]spending, len(one.rows))
	for i, r := range one.rows {
		if !isSelected(r) && r.kind != prepares {
			continue
		}
		if spent[i] = s.measure(ctx, r, remote); e.rows != "" && isSelected(r) && size == one.size {
			for n, trip := range spent[i].trips {
				fmt.Fprintf(os.Stderr, "%s: round trip %d: %.300s\n", r.line, n+1, strings.Join(trip, ", "))
			}
		}
	}
	return spent
}

// measure returns the fastest of up to three runs.
func (s *stage) measure(ctx context.Context, r row, remote *sshHost) (best spending) {
	const runs, enough = 3, 4 * time.Second
	for i, began := 0, time.Now(); i < runs && time.Since(began) < enough; i++ {
		if spent := s.runRow(ctx, r.line); i == 0 || spent.time < best.time {
			best = spent
		}
		if r.kind >= repeatable {
			s.settle()
		}
		if r.kind >= changes {
			return best
		}
	}
	if verb := strings.Fields(r.line)[0]; verb != "GET" && verb != "page" {
		command := s.command(ctx, r.line, "--ssh="+remote.Addr().String())
		command.Env = append(command.Env, "PATH="+remote.programs+":/usr/bin:/bin")
		best.remote = timed(func() { execute(command) })
		best.trips = remote.takeRequests()
		s.settle()
	}
	return best
}

// runRow runs a row once. Its CPU time includes that of the daemons.
func (s *stage) runRow(ctx context.Context, line string) (spent spending) {
	before := s.daemonTime()
	switch words := strings.Fields(line); words[0] {
	case "GET":
		spent.time = timed(func() { must(get(ctx, http.DefaultClient, "http://"+s.master.address+words[1], io.Discard)) })
	case "page":
		spent = s.open(words[1], strings.Join(words[2:], " "))
	default:
		command := s.command(ctx, line)
		spent.time = timed(func() { execute(command) })
		spent.cpu = command.ProcessState.UserTime() + command.ProcessState.SystemTime()
		spent.megabytes = float64(command.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) / 1024
	}
	spent.cpu += s.daemonTime() - before
	return spent
}

// daemonTime returns the CPU time of the daemons. /proc has it only in steps of 10 ms.
func (s *stage) daemonTime() (sum time.Duration) {
	for _, d := range s.daemons {
		const schedulerClock = 2 // as in clock_getcpuclockid
		var used unix.Timespec
		check(unix.ClockGettime(int32(^d.pid()<<3|schedulerClock), &used))
		sum += time.Duration(used.Nano())
	}
	return sum
}

// command returns troupe with the words of a line. The flags come before those of another program.
// It removes the folder "output", which rows use for the files that they write.
func (s *stage) command(ctx context.Context, line string, flags ...string) *exec.Cmd {
	check(os.RemoveAll(filepath.Join(s.work, "output")))
	own, other, hasOther := strings.Cut(line, " -- ")
	args := append(strings.Fields(own), flags...)
	if hasOther {
		args = append(args, "--", "sh", "-c", other)
	}
	command := exec.CommandContext(ctx, s.troupe, args...)
	command.Dir, command.Env = s.work, []string{"MESOS_MASTER=" + s.master.address, "HOME=" + s.work, "PATH=/usr/bin:/bin"}
	return command
}

// execute runs a command, and discards its standard output.
func execute(command *exec.Cmd) {
	var messages bytes.Buffer
	command.Stderr = &messages
	if err := command.Run(); err != nil {
		check(fmt.Errorf("%s: %w\n%.2000s", command, err, &messages))
	}
}

// open loads a page until it shows a text.
func (s *stage) open(path, text string) spending {
	if s.page == nil {
		s.page = must(chromium.Open(s.folder("chromium"), io.Discard))
		s.running = append(s.running, func() { s.page.Close() })
	}
	check(s.page.Call("Page.navigate", map[string]any{"url": "about:blank"}, nil))
	before := browserTime(s.page)
	milliseconds := showPage(s.page, "http://"+s.master.address+"/"+path, text)
	return spending{
		time: time.Duration(milliseconds * float64(time.Millisecond)),
		cpu:  time.Duration((browserTime(s.page) - before) * float64(time.Second)),
	}
}

// growth is the higher of the ratios of the time and of the CPU time.
func (o outcome) growth() float64 {
	return max(o.large.time.Seconds()/o.usual.time.Seconds(), o.large.cpu.Seconds()/o.usual.cpu.Seconds())
}

func (o outcome) measurement() report.Measurement {
	pair := func(usual, large time.Duration) string {
		return fmt.Sprintf("%d and %d ms", usual.Milliseconds(), large.Milliseconds())
	}
	note := pair(o.usual.time, o.large.time) + "; CPU " + pair(o.usual.cpu, o.large.cpu)
	if o.usual.megabytes > 0 {
		note += fmt.Sprintf("; %.0f and %.0f MB", o.usual.megabytes, o.large.megabytes)
	}
	if o.usual.trips != nil {
		note += fmt.Sprintf("; SSH %s, %d and %d requests, %d round trips", pair(o.usual.remote, o.large.remote),
			len(slices.Concat(o.usual.trips...)), len(slices.Concat(o.large.trips...)), len(o.usual.trips))
	}
	m := report.Measurement{Name: o.scene.title(o.row), Unit: "×", Value: o.growth(), Note: note}
	if o.showsGrowth {
		m.Goal = growthGoal
	}
	return m
}

// rank returns the goals, and then all rows, worst first.
func rank(all []outcome) (measured []report.Measurement) {
	slices.SortStableFunc(all, func(a, b outcome) int { return cmp.Compare(b.growth(), a.growth()) })
	measured = []report.Measurement{{
		Name: fmt.Sprintf("cost of ten times the size, worst of %d rows", len(all)), Unit: "×", Value: all[0].growth(), Goal: growthGoal,
		Note: "`" + all[0].line + "`",
	}}
	readers := slices.DeleteFunc(slices.Clone(all), func(o outcome) bool { return o.kind != reads || o.usual.trips == nil })
	if len(readers) > 0 {
		worst := slices.MaxFunc(readers, func(a, b outcome) int { return len(a.usual.trips) - len(b.usual.trips) })
		measured = append(measured, report.Measurement{
			Name: fmt.Sprintf("worst of %d commands that only read", len(readers)), Unit: "round trips", Value: float64(len(worst.usual.trips)),
			Goal: tripsGoal, Note: "`" + worst.line + "`",
		})
	}
	for _, o := range all {
		addTime := func(size int, spent spending, goal float64) {
			if name := fmt.Sprintf("`%s`, %d %s", o.line, size, o.scene.things); goal > 0 {
				measured = append(measured, report.Measurement{Name: name, Unit: "ms", Value: spent.time.Seconds() * 1000, Goal: goal})
			}
		}
		addTime(o.scene.size, o.usual, o.usualGoal)
		addTime(sizeFactor*o.scene.size, o.large, o.largeGoal)
	}
	for _, o := range all {
		measured = append(measured, o.measurement())
	}
	return measured
}
