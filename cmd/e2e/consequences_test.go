package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/consequence"
)

// harm is a change with one consequence. GROUP in its texts stands for a group that only one client uses.
type harm struct {
	name string
	// before is the app that exists first, with this many instances.
	before    string
	instances int
	key, text string
	// command, request and page make the change. The request is an operation. page opens a dialog, and returns its button.
	command []string
	request string
	page    func(b *browser, expand func(string) string) (button string)
	// changed is a text that the apps of the group contain only after the change. With a leading !, they contain it only before.
	changed string
}

// writerApp returns the definition of an app whose volume has these fields.
func writerApp(id, command, volume, more string) string {
	return fmt.Sprintf(`{"id": %q, "cmd": %q, "cpus": 0.01, "mem": 32, "portDefinitions": [], %s %s,
		"container": {"type": "MESOS", "volumes": [{"containerPath": "files", "mode": "RW", "persistent": {%s}}]}}`, id, command, more, startedOnce, volume)
}

func harms() []harm {
	database, renamed := writerApp("GROUP/db", "exec sleep 1000", `"name": "data"`, ""), writerApp("GROUP/db", "exec sleep 1000", `"name": "dada"`, "")
	script := writerApp("GROUP/script", "exec tail -f /dev/null", `"name": "data"`, "")
	members := writerApp("GROUP/db", "exec sleep 1000", `"name": "data"`,
		`"members": 2, "memberPolicy": {"shareHosts": true}, "networks": [{"mode": "host"}],`)
	edit := func(button, definition string) func(*browser, func(string) string) string {
		return func(b *browser, expand func(string) string) string {
			b.press(button)
			b.press("Edit as JSON")
			b.fill("json", expand(definition))
			return "Deploy"
		}
	}
	return []harm{{
		name: "renamed", before: database, instances: 1, key: "leave-data:GROUP/data", text: "leaves the volume GROUP/data, which has data",
		command: []string{"apply", "--yes", "--detach", renamed}, request: `{"kind": "put", "definitions": [` + renamed + `]}`,
		page: edit("Edit…", renamed), changed: `"dada"`,
	}, {
		name: "joined", before: database, instances: 1, key: "second-writer:GROUP/data", text: "writes to the volume GROUP/data at the same time as GROUP/db",
		command: []string{"apply", "--yes", "--detach", `{"id": "GROUP", "apps": [` + database + "," + script + "]}"},
		request: `{"kind": "apply", "definitions": [` + script + `]}`, page: edit("New app", script), changed: "GROUP/script",
	}, {
		name: "pruned", before: writerApp("GROUP/db", "exec sleep 1000", `"size": 8`, ""), instances: 1,
		key: "delete-data:GROUP/db", text: "GROUP/db loses its volumes and their data: files on host",
		command: []string{"apply", "--yes", "--prune", "--allow-empty", `{"id": "GROUP", "apps": []}`}, request: `{"kind": "apply", "remove": ["GROUP/db"]}`,
		page: func(b *browser, _ func(string) string) string { b.press("Delete…"); return "Delete" }, changed: "!GROUP/db",
	}, {
		name: "shrunk", before: members, instances: 2, key: "lose-majority:GROUP/db", text: "removes the member db-1",
		command: []string{"app", "scale", "GROUP/db", "1"}, request: `{"kind": "update", "definitions": [{"id": "GROUP/db", "instances": 1}]}`,
		page:    edit("Edit…", strings.Replace(members, `"members": 2`, `"members": 1`, 1)),
		changed: `"members":1`,
	}}
}

// attempt is a harm in one group.
type attempt struct {
	harm
	*volumeCluster
	group string
}

func (a attempt) expand(text string) string { return strings.ReplaceAll(text, "GROUP", a.group) }

// arguments returns the command line. A definition becomes a file.
func (a attempt) arguments(more ...string) (args []string) {
	for _, word := range a.command {
		if word = a.expand(word); strings.HasPrefix(word, "{") {
			word = writeTemporary(a.t, []byte(word))
		}
		args = append(args, word)
	}
	return slices.Concat(args, more, []string{"--master=" + a.master.address})
}

func (a attempt) isChanged() bool {
	var apps rawJSON
	a.marathon.request("GET", "/v2/apps?id="+a.group+"/", "", http.StatusOK, &apps)
	text, isInverse := strings.CutPrefix(a.expand(a.changed), "!")
	return strings.Contains(string(apps), text) != isInverse
}

type rawJSON string

func (r *rawJSON) UnmarshalJSON(text []byte) error { *r = rawJSON(text); return nil }

func (a attempt) expectRefused() {
	a.t.Helper()
	if a.isChanged() {
		a.t.Fatalf("%s was changed before its consequence was accepted", a.group)
	}
}

func (a attempt) fromScript() {
	for _, other := range [][]string{nil, {"--accept=delete-data:/other"}} {
		got := troupe(a.t, nil, a.arguments(other...)...)
		namesFlag := strings.HasSuffix(got.stderr, " with --accept="+a.expand(a.key)+"\n")
		if got.status != cli.StatusRefused || !strings.Contains(got.stderr, a.expand(a.text)) || !namesFlag {
			a.t.Fatalf("%s: got %v", a.group, got)
		}
	}
	a.expectRefused()
	a.succeeds("", a.arguments("--accept="+a.expand(a.key))...)
}

func (a attempt) fromTerminal() {
	for status, answer := range slices.Backward([]string{"y\r", "\r"}) {
		a.expectRefused()
		user := sitDown(a.t, a.arguments()...)
		user.sees(a.expand(a.text))
		user.sees("Continue? [y/N]")
		user.types(answer)
		user.leavesWith(status)
	}
}

func (a attempt) fromRequest() {
	var refused struct{ Consequences []*consequence.Consequence }
	a.marathon.request("POST", "/v2/operations", a.expand(a.request), http.StatusConflict, &refused)
	if all := refused.Consequences; len(all) != 1 || all[0].Key() != a.expand(a.key) || !strings.Contains(all[0].Text, a.expand(a.text)) {
		a.t.Fatalf("%s: got %v", a.group, all)
	}
	a.expectRefused()
	a.marathon.requestWith("POST", "/v2/operations", a.expand(a.request), http.StatusCreated, nil, http.Header{calls.AcceptHeader: {a.expand(a.key)}})
}

func (a attempt) fromPage(b *browser) {
	b.visit("#/apps" + a.group + "/db")
	b.awaitText("App " + a.group + "/db")
	button := a.page(b, a.expand)
	b.press(button)
	b.awaitText(a.expand(a.text))
	b.fits("consequence-"+a.name, os.Getenv("PICTURES"))
	a.expectRefused()
	b.accept(a.expand(a.key))
	b.press(button)
}

// accept checks the box of a consequence in the dialog.
func (b *browser) accept(key string) {
	b.t.Helper()
	b.clickFirst("the dialog lists "+key, "[name=accept]", fmt.Sprintf("e.value === %q && !e.checked", key))
}

// Each kind of consequence is refused until it is accepted, in the same way for a script, a terminal, a plain request and a page.
func TestConsequencesAreRefusedForEveryClient(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	hosttest.NeedRoot(t, "the host names of members")
	c, b := startVolumeCluster(t, "--isolation=filesystem/linux,network/cni"), openBrowser(t)
	b.must("Page.navigate", map[string]any{"url": "http://" + c.marathon.address + "/"}, nil)
	clients := map[string]func(attempt){
		"script": attempt.fromScript, "terminal": attempt.fromTerminal, "request": attempt.fromRequest, "page": func(a attempt) { a.fromPage(b) },
	}
	for _, h := range harms() {
		for name := range clients {
			a := attempt{h, c, "/" + h.name + "-" + name}
			c.marathon.request("POST", "/v2/apps", a.expand(h.before), http.StatusCreated, nil)
		}
		for name, try := range clients {
			a := attempt{h, c, "/" + h.name + "-" + name}
			settled(t, c.marathon, a.group+"/db", h.instances)
			try(a)
			eventually(t, a.group+" is changed", func() error {
				if !a.isChanged() {
					return fmt.Errorf("the apps don't match %s", a.expand(h.changed))
				}
				return nil
			})
		}
	}
}

func TestEditWithConsequenceAsksOnce(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startVolumeCluster(t)
	c.marathon.request("POST", "/v2/apps", writerApp("/db", "exec sleep 1000", `"name": "data"`, ""), http.StatusCreated, nil)
	settled(t, c.marathon, "/db", 1)
	user := sitDownAt(t, "env", "VISUAL=sed -i s/data/dada/", binary, "edit", "db", "--master="+c.master.address)
	user.sees("Continue? [y/N]")
	user.types("y\r")
	user.leavesWith(0)
	c.succeeds("/dada", "volume", "list")
}

// A request is checked when it arrives, so an earlier plan or answer doesn't cover what has arisen since. Accepted harm isn't
// reported again, and the routes of Marathon check nothing.
func TestConsequencesAriseAfterPlans(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startVolumeCluster(t)
	create := func(definition string, id string) {
		c.marathon.request("POST", "/v2/apps", definition, http.StatusCreated, nil)
		settled(t, c.marathon, id, 1)
	}
	script := writerApp("/shop/script", "exec tail -f /dev/null", `"name": "data"`, "")
	plan := filepath.Join(t.TempDir(), "plan")
	c.succeeds("gets the new, empty volume", "plan", "--save="+plan, writeTemporary(t, []byte(script)))
	create(writerApp("/shop/db", "exec sleep 1000", `"name": "data"`, ""), "/shop/db")
	c.fails("at the same time as /shop/db\n.* --accept=second-writer:/shop/data\n", "apply", plan)
	c.succeeds("/shop/script: running", "apply", plan, "--accept=second-writer:/shop/data")
	c.succeeds("/shop/script: running", "apply", writeTemporary(t, []byte(strings.Replace(script, `"mem": 32`, `"mem": 48`, 1))))

	create(writerApp("/shop/first", "exec sleep 1000", `"size": 8`, ""), "/shop/first")
	user := sitDown(t, "app", "delete", "--group", "shop", "--master="+c.master.address)
	user.sees("/shop/first loses its volumes")
	user.sees("Continue? [y/N]")
	create(writerApp("/shop/second", "exec sleep 1000", `"size": 8`, ""), "/shop/second")
	user.types("y\r")
	user.sees("/shop/second loses its volumes")
	user.types("\r")
	user.leavesWith(1)
	settled(t, c.marathon, "/shop/first", 1)

	c.fails("--accept=delete-data:/shop/first\n", "app", "delete", "shop/first")
	c.succeeds("deleted", "app", "delete", "shop/first", "--yes")
	c.marathon.request("DELETE", "/v2/apps/shop/second", "", http.StatusOK, nil)
	c.succeeds("volume /shop/data stays", "app", "delete", "--group", "shop")
	c.marathon.request("DELETE", "/v2/volumes/shop/data", "", http.StatusConflict, nil)
	c.fails("--accept=delete-data:/shop/data\n", "volume", "delete", "shop/data")
	c.fails("expected KIND:SUBJECT with one of the kinds", "volume", "delete", "shop/data", "--accept=all")
	c.succeeds("/shop/data: deleted", "volume", "delete", "shop/data", "--yes")
}

// The master refuses to remove the host with the only copy of a volume, whichever client asks.
func TestRemovalOfHostNamesItsVolume(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c, b := startVolumeCluster(t), openBrowser(t)
	c.succeeds("ready on host1", "volume", "create", "data", "--host=host1")
	c.fails("--accept=leave-data:/data\n", "drain", "--mark_gone", "--yes", "host1")
	var listed struct{ Volumes []struct{ AgentID string } }
	c.marathon.request("GET", "/v2/volumes", "", http.StatusOK, &listed)
	agent := listed.Volumes[0].AgentID
	var refused struct{ Consequences []*consequence.Consequence }
	c.master.request("POST", "/drain", fmt.Sprintf(`{"agent_id": {"value": %q}, "mark_gone": true}`, agent), http.StatusConflict, &refused)
	if keys := consequence.Keys(refused.Consequences); !slices.Equal(keys, []string{"leave-data:/data"}) {
		t.Errorf("got %q", keys)
	}

	b.must("Page.navigate", map[string]any{"url": "http://" + c.master.address + "/#/agents/" + agent}, nil)
	b.press("Drain…")
	b.eval("document.querySelector('dialog [name=move]:checked')?.click()")
	b.clickFirst("there is a box for the removal", "[name=gone]", "true")
	b.press("Drain")
	b.awaitText("the only copy of the volume /data is left behind on host1.")
	b.fits("consequence-host", os.Getenv("PICTURES"))
	c.succeeds("host1 +active", "agents")
	b.accept("leave-data:/data")
	b.press("Drain")
	c.await("/data +unavailable", "volume", "list")
}

var acceptFlags = regexp.MustCompile(`repeat the command with (--accept=.*)`)

// accepts expects that a command is refused because of a consequence that matches the pattern, and repeats it with the printed flags.
func (c *volumeCluster) accepts(pattern string, args ...string) {
	c.t.Helper()
	got := troupe(c.t, append([]string{"MESOS_MASTER=" + c.master.address}, c.env...), args...)
	needed := acceptFlags.FindStringSubmatch(got.stderr)
	if got.status != cli.StatusRefused || needed == nil || !regexp.MustCompile(pattern).MatchString(got.stderr) {
		c.t.Fatalf("troupe %q: %v\nwant the consequence %q", args, got, pattern)
	}
	c.succeeds("", append(args, strings.Fields(needed[1])...)...)
}
