package marathon_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// limitedWorld runs the commands of scripts whose input is too large for a file.
type limitedWorld struct {
	world
	test *testing.T
}

func newLimitedWorld(t *testing.T) *limitedWorld {
	w := &limitedWorld{test: t}
	w.start(false)
	w.do("as deployer /shop", "")
	return w
}

func (w *limitedWorld) do(command, input string) string {
	words := strings.Fields(command)
	d := &datadriven.TestData{Cmd: words[0], Input: input}
	for _, word := range words[1:] {
		d.CmdArgs = append(d.CmdArgs, datadriven.CmdArg{Key: word})
	}
	w.out.Reset()
	w.run(w.test, d)
	return w.out.String()
}

func isRefusal(output string) bool { return strings.HasPrefix(output, "marathon.Refused") }

func (w *limitedWorld) accepts(command, input string) {
	w.test.Helper()
	if got := w.do(command, input); isRefusal(got) {
		w.test.Fatalf("%s %.80s: %.300s", command, input, got)
	}
}

func (w *limitedWorld) refuses(want, command, input string) {
	w.test.Helper()
	if got := w.do(command, input); !isRefusal(got) || !strings.Contains(got, want) {
		w.test.Fatalf("%s %.80s: got %.300q, want %q", command, input, got, want)
	}
}

// fill repeats a command with increasing numbers, and checks which one is the first to be refused.
func (w *limitedWorld) fill(accepted int, want, command string, input func(n int) string) {
	w.test.Helper()
	for n := range accepted {
		w.accepts(command, input(n))
	}
	w.refuses(want, command, input(accepted))
}

func (w *limitedWorld) storedBytes() (sum int) {
	for _, value := range w.kept {
		sum += len(value)
	}
	return sum
}

func appWith(id string, label int, fields string) string {
	return fmt.Sprintf(`{"id": %q, "instances": 0, "cpus": 0.1, "mem": 1, "networks": [{"mode": "container/bridge"}], "labels": {"note": "%s"}, %s}`,
		id, strings.Repeat("x", label), fields)
}

const anImage = `"container": {"docker": {"image": "a"}}`

func TestSizeOfConfinedApps(t *testing.T) {
	w := newLimitedWorld(t)
	w.accepts("app", appWith("/shop/web", 1000<<10, anImage))
	w.refuses("over the limit of 1 MB", "app", appWith("/shop/web", 1<<20, anImage))
	w.refuses("over the limit of 1 MB", "app", appWith("/shop/parts", 0, anImage+`, "args": [`+strings.Repeat(`"",`, 20_000)+`""]`))
	w.refuses("over the limit of 1 MB", "pod", `{"id": "/shop/pod", "labels": {"note": "`+strings.Repeat("x", 1<<20)+`"}}`)
	w.refuses("expected at most 190", "app", appWith("/shop"+strings.Repeat("/a", 100_000), 0, anImage))
	w.do("as", "")
	w.refuses("over the limit of 1 MB", "app", appWith("/shop/web", 1<<20, anImage))
	w.accepts("app", appWith("/shop/unconfined", 2<<20, anImage))
}

func TestStoredLargeAppKeepsWorking(t *testing.T) {
	w := newLimitedWorld(t)
	w.accepts("app", appWith("/shop/web", 0, anImage))
	record := w.storedApp(t, "/shop/web")
	record.Versions[0].Labels["note"] = strings.Repeat("x", 3<<20)
	w.replaceApp(record)
	w.start(true)
	w.accepts("app", appWith("/shop/web", 3<<20, anImage)) // unchanged
	// Each instance has another version, which would otherwise have to be kept.
	for n := 1; n <= 5; n++ {
		w.accepts("app update force", fmt.Sprintf(`{"id": "/shop/web", "instances": %d}`, n))
		w.do("offer a cpus:0.1;mem:1;ports:[31000-31100]", "")
		w.do(fmt.Sprint("update ", n, " RUNNING"), "")
	}
	if len(w.tasks) != 5 || w.storedBytes() > 7<<20 {
		t.Errorf("launched %d tasks, and stored %d KB", len(w.tasks), w.storedBytes()>>10)
	}
	w.start(true)
	if len(w.killed) > 0 {
		t.Errorf("killed %v", w.killed)
	}
	w.refuses("over the limit of 1 MB", "app update force", `{"id": "/shop/web", "cpus": 0.2}`)
	w.accepts("app restart force", `{"id": "/shop/web"}`)
	w.accepts("app delete force", `{"id": "/shop/web"}`)
}

func TestHistoryIsBounded(t *testing.T) {
	w := newLimitedWorld(t)
	for n := range 8 {
		w.accepts("app force", appWith("/shop/web", 1000<<10+n, anImage))
	}
	if size := w.storedBytes(); size < 3<<20 || size > 4<<20 {
		t.Errorf("the versions of an app have %d KB", size>>10)
	}
	w.do("as deployer /shop/eu", "") // with half of the limit
	for n := range 22 {
		w.accepts("app", appWith(fmt.Sprint("/shop/eu/app", n), 1000<<10, anImage))
		w.accepts("app delete", fmt.Sprintf(`{"id": "/shop/eu/app%d"}`, n))
	}
	if size := w.storedBytes(); size > (4+16)<<20 {
		t.Errorf("the deleted apps have %d KB", size>>10)
	}
	w.start(true)
	w.accepts("app", appWith("/shop/eu/app0", 0, anImage))
}

func TestLimitsOfGroups(t *testing.T) {
	hosttest.Long(t)
	numbered := func(label int, fields string) func(int) string {
		return func(n int) string { return appWith(fmt.Sprint("/shop/app", n), label, fields) }
	}
	list := func(n int, element func(int) string, separator string) string {
		var all []string
		for i := range n {
			all = append(all, element(i))
		}
		return strings.Join(all, separator)
	}
	for name, test := range map[string]func(w *limitedWorld){
		"definitions": func(w *limitedWorld) {
			w.fill(16, "17 MB of definitions, over its limit of 16", "app", numbered(1000<<10, anImage))
			w.accepts("app force", appWith("/shop/app0", 999<<10, anImage))
		},
		"apps": func(w *limitedWorld) {
			w.refuses("2001 apps", "app", list(2001, numbered(0, anImage), "\n"))
		},
		"instances": func(w *limitedWorld) {
			w.accepts("app", appWith("/shop/web", 0, anImage))
			w.accepts("app update", `{"id": "/shop/web", "instances": 10000}`)
			w.refuses("10001 instances", "app update force", `{"id": "/shop/web", "instances": 10001}`)
			w.refuses("10001 instances", "call StartRun", `app_id: "/shop/web" cmd: "true"`)
			w.refuses("10002 instances", "app", strings.Replace(appWith("/shop/auto", 0, anImage+`, "autoscale": {"max": 2, "cpus": 0.5}`), `"instances": 0,`, "", 1))
			w.do("as", "")
			w.accepts("app update force", `{"id": "/shop/web", "instances": 20000}`)
			w.do("as deployer /shop", "")
			w.accepts("app update force", `{"id": "/shop/web", "instances": 19999}`)
		},
		"copies in tasks": func(w *limitedWorld) {
			w.accepts("app", appWith("/shop/web", 1000<<10, anImage))
			w.refuses("in the definitions of all its instances", "app update", `{"id": "/shop/web", "instances": 100}`)
		},
		"service ports": func(w *limitedWorld) {
			mappings := list(2001, func(int) string { return `{"containerPort": 80}` }, ",")
			w.refuses("2001 service ports", "app", appWith("/shop/web", 0, `"container": {"docker": {"image": "a"}, "portMappings": [`+mappings+`]}`))
		},
		"groups": func(w *limitedWorld) {
			groups := list(1500, func(n int) string { return fmt.Sprintf(`groups {id: "g%d"}`, n) }, " ")
			w.fill(1, "3002 groups", "call ChangeGroup", func(n int) string { return fmt.Sprintf(`kind: PUT group {id: "/shop/%d" %s}`, n, groups) })
			w.refuses("more than 2000 groups", "call ChangeGroup", `kind: PUT group {id: "/shop/a" `+groups+groups+`}`)
		},
		"volumes": func(w *limitedWorld) {
			volumes := list(1000, func(n int) string {
				return fmt.Sprintf(`{"containerPath": "/%d", "persistent": {"name": "v%[1]d"}}`, n)
			}, ",")
			w.accepts("app", appWith("/shop/db", 0, `"container": {"docker": {"image": "a"}, "volumes": [`+volumes+`]}`))
			w.refuses("1001 generations", "call ChangeVolume", `kind: CREATE id: "/shop/another"`)
		},
		"runs": func(w *limitedWorld) {
			w.accepts("app", appWith("/shop/web", 0, anImage))
			run := func(size int) string { return `app_id: "/shop/web" cmd: "` + strings.Repeat("x", size) + `"` }
			w.refuses("over the limit of 1 MB", "call StartRun", run(1<<20))
			w.fill(16, "MB of definitions", "call StartRun", func(int) string { return run(1000 << 10) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newLimitedWorld(t)
			test(w)
			w.do("as deployer /blog", "")
			w.accepts("app", appWith("/blog/web", 1000<<10, anImage))
		})
	}
}
