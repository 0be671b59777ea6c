package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

// TestActionsRequirePermission tests all actions of the ACL file as described in deeds_test.go. The principal "without
// ACTION" may do everything else, which shows that this action is decisive. If rules distinguish objects, "some ACTION"
// may apply it to alice's objects but not to bob's. There are a framework, a role, a user and a principal with each of
// these names.
func TestActionsRequirePermission(t *testing.T) {
	t.Parallel()
	g := govern(t)
	for _, action := range access.Actions() {
		deed, there := deeds[action.ACL]
		if !there {
			t.Errorf("there is no test of the rights for %s: add a row in deeds_test.go", action.ACL)
			continue
		}
		for _, way := range deed.ways() {
			t.Run(strings.TrimSuffix(action.ACL+"/"+way, "/"), func(t *testing.T) {
				g.t = t
				expect := func(who, whose, want string) {
					t.Helper()
					got := deed.try(g, way, who, whose)
					if strings.Contains(got, "the ACLs ("+action.ACL+") do not allow it") {
						got = refused // and no other action was the reason
					}
					if !strings.Contains(got, want) {
						t.Errorf("%q for objects of %s: %q, want %q", who, whose, got, want)
					}
				}
				not, done := deed.forbidden(), deed.allowed()
				expect("without "+action.ACL, "alice", not)
				expect("ops", "alice", done)
				if action.HasNames() && deed.only == "" {
					expect("some "+action.ACL, "bob", not)
					expect("some "+action.ACL, "alice", done)
				}
			})
		}
	}
	for name := range deeds {
		if _, err := access.ParseACLs(`{"` + name + `": []}`); err != nil {
			t.Error(err)
		}
	}
}

// deed describes how to test an action.
type deed struct {
	// try performs the action and returns the result.
	try func(g *governed, way, who, whose string) string
	// by contains the methods for performing it: as a framework over "HTTP" or the "wire", or as an "operator". Empty
	// means that there is only one.
	by []string
	// reads: without permission, the response omits the data. Other actions are rejected.
	reads bool
	// only is the response with permission if the cluster can't perform the action because it has no resource
	// providers.
	only string
}

var (
	asFramework = []string{"HTTP", "wire"}
	asAnybody   = []string{"operator", "HTTP", "wire"}
)

const (
	done    = "done"
	leftOut = "left out"
	refused = "refused"
)

func (d deed) ways() []string {
	if d.by == nil {
		return []string{""}
	}
	return d.by
}

func (d deed) allowed() string {
	if d.only != "" {
		return d.only
	}
	return done
}

func (d deed) forbidden() string {
	switch {
	case d.reads && d.only != "":
		return d.only
	case d.reads:
		return leftOut
	}
	return refused
}

// governed is a cluster with rules that differ by one action for each principal.
type governed struct {
	t             *testing.T
	master, agent *daemon
	agentID       string
	// spareID is an agent for actions that would affect the tasks on the other one.
	spareID  string
	files    struct{ known, rules, dir string }
	lastName int
}

const sharedSecret = "secret"

// govern starts the cluster. alice and bob each have a framework with a running task.
func govern(t *testing.T) *governed {
	t.Helper()
	g := &governed{t: t}
	g.files.dir = processtest.TempDir(t)
	g.files.known, g.files.rules = filepath.Join(g.files.dir, "credentials"), filepath.Join(g.files.dir, "acls")
	names := []string{"ops", "alice", "bob"}
	file := map[string]any{}
	about := func(action rights.Action, who, kind string, objects ...string) any {
		entity := map[string]any{"type": kind}
		if kind == "" {
			entity = map[string]any{"values": objects}
		}
		return map[string]any{"principals": map[string]any{"values": []string{who}}, action.Object: entity}
	}
	for _, action := range access.Actions() {
		without, some := "without "+action.ACL, "some "+action.ACL
		names = append(names, without, some)
		rules := []any{about(action, without, "NONE")}
		if action.HasNames() {
			rules = append(rules, about(action, some, "", objectOf(action, "alice")), about(action, some, "NONE"))
		}
		file[action.ACL] = rules // and everybody else may do it, since the file is permissive
	}
	var known struct {
		Credentials []access.Credential `json:"credentials"`
	}
	for _, name := range names {
		known.Credentials = append(known.Credentials, access.Credential{Principal: name, Secret: sharedSecret})
	}
	for path, content := range map[string]any{g.files.known: known, g.files.rules: file} {
		text, err := json.Marshal(content)
		if err != nil {
			t.Fatal(err)
		}
		write(t, path, string(text))
	}
	locked := g.locked()
	g.master = start(t, "master", append(locked, "--work_dir="+filepath.Join(g.files.dir, "master"), "--allocation_interval=10ms",
		"--credentials="+g.files.known, "--authenticate_agents", "--authenticate_frameworks", "--authenticate_http_frameworks",
		"--log_dir="+filepath.Join(g.files.dir, "logs"), "--admins="+strings.Join(names, ","))...)
	g.master.client = &http.Client{Transport: user{"ops", sharedSecret}}
	g.agent = g.startAgent("ops", append(locked, "--http_credentials="+g.files.known, "--resources=cpus:4;mem:4096;disk:4096")...)
	g.master.awaitAgents(1)
	g.agentID = agentID(t, g.master)
	for _, name := range []string{"alice", "bob"} {
		v := speak(t, g.master, "HTTP", access.Credential{Principal: name, Secret: sharedSecret})
		t.Cleanup(v.stop)
		if refusal := v.subscribe(shopOf("shop of "+name, name, name, name)); refusal != "" {
			t.Fatal(refusal)
		}
		if state := v.launch(g.agentID, shellTask(t, "task-of-"+name, "exec sleep 1000"), mesos.TaskState_TASK_RUNNING); !strings.HasPrefix(state, "TASK_RUNNING") {
			t.Fatal(state)
		}
		v.suppress()
	}
	return g
}

// objectOf returns the name in rules for objects of alice or bob.
func objectOf(action rights.Action, whose string) string {
	if action.Object == "paths" {
		return map[string]string{"alice": "/metrics/snapshot", "bob": "/files/debug"}[whose]
	}
	return whose
}

func (g *governed) locked() []string {
	return []string{"--authenticate_http_readonly", "--authenticate_http_readwrite", "--acls=" + g.files.rules}
}

// startAgent starts an agent that doesn't switch users, since alice and bob don't exist on this host.
func (g *governed) startAgent(who string, args ...string) *daemon {
	g.t.Helper()
	credential, err := json.Marshal(access.Credential{Principal: who, Secret: sharedSecret})
	if err != nil {
		g.t.Fatal(err)
	}
	own := filepath.Join(g.t.TempDir(), "credential")
	write(g.t, own, string(credential))
	d := start(g.t, "agent", append(args, "--master="+g.master.address, "--work_dir="+filepath.Join(g.files.dir, g.newName()), "--credential="+own,
		"--registration_backoff_factor=10ms", "--switch_user=false")...)
	d.client = &http.Client{Transport: user{"ops", sharedSecret}}
	return d
}

// newName returns an unused name.
func (g *governed) newName() string {
	g.lastName++
	return fmt.Sprint("n", g.lastName)
}

func shopOf(name, principal, user, role string) *mesos.FrameworkInfo {
	info := devInfo(name)
	info.Principal, info.User, info.Roles = &principal, &user, []string{role}
	return info
}

// ask sends a request and returns the status and text of the response.
func (g *governed) ask(d *daemon, who, path, call string) (int, string) {
	g.t.Helper()
	response := g.open(d, who, path, strings.NewReader(call), "Content-Type", "application/json", "Accept", "application/json")
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		g.t.Fatal(err)
	}
	return response.StatusCode, string(text)
}

func (g *governed) open(d *daemon, who, path string, body io.Reader, headers ...string) *http.Response {
	g.t.Helper()
	method := http.MethodPost
	if path != "/api/v1" {
		method = http.MethodGet
	}
	request, err := http.NewRequest(method, "http://"+d.address+path, body)
	if err != nil {
		g.t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	request.SetBasicAuth(who, sharedSecret)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		g.t.Fatal(err)
	}
	return response
}

// call makes a call, and returns whether it succeeded or was rejected, or another response.
func (g *governed) call(d *daemon, who, call string) string {
	g.t.Helper()
	return outcome(g.ask(d, who, "/api/v1", call))
}

func outcome(status int, text string) string {
	switch {
	case status/100 == 2:
		return done
	case status == http.StatusForbidden && !strings.Contains(text, "the ACLs ("):
		return refused
	}
	return fmt.Sprint(status, " ", text)
}

// must makes a call as ops that must succeed.
func (g *governed) must(d *daemon, call string) {
	g.t.Helper()
	if got := g.call(d, "ops", call); got != done {
		g.t.Fatalf("%s: %s", call, got)
	}
}

// sees reports whether all responses contain something, or all omit it. The names are calls or paths.
func (g *governed) sees(d *daemon, who, what string, answers ...string) string {
	g.t.Helper()
	seen := map[bool][]string{}
	for _, answer := range answers {
		path, call := answer, ""
		if answer[0] != '/' {
			path, call = "/api/v1", `{"type":"`+answer+`"}`
		}
		status, text := g.ask(d, who, path, call)
		if status != http.StatusOK {
			return fmt.Sprint(answer, ": ", status, " ", text)
		}
		shown := strings.Contains(text, what)
		seen[shown] = append(seen[shown], answer)
	}
	switch {
	case seen[true] == nil:
		return leftOut
	case seen[false] == nil:
		return done
	}
	return fmt.Sprintf("%s is shown by %v, and not by %v", what, seen[true], seen[false])
}

// resource returns disk space in the format of calls.
func resource(megabytes int, role, principal, disk string) string {
	return fmt.Sprintf(`{"name":"disk","type":"SCALAR","scalar":{"value":%d},"reservations":[{"type":"DYNAMIC","role":%q,"principal":%q}]%s}`,
		megabytes, role, principal, disk)
}

// change changes the agent's resources as an operator, or as a framework with the role. The names are those of the call
// and the operation.
func (g *governed) change(way, who, role, call, operation, field, what string) string {
	g.t.Helper()
	if way == "operator" {
		status, text := g.ask(g.master, who, "/api/v1", fmt.Sprintf(`{"type":%q,%q:{"agent_id":{"value":%q},%s}}`, call, strings.ToLower(call), g.agentID, what))
		return outcome(status, text)
	}
	v := speak(g.t, g.master, way, access.Credential{Principal: who, Secret: sharedSecret})
	defer v.stop()
	if refusal := v.subscribe(shopOf("changes", who, "alice", role)); refusal != "" {
		return refusal
	}
	op := &mesos.Offer_Operation{}
	if err := codec.UnmarshalJSON(fmt.Appendf(nil, `{"type":%q,%q:{%s}}`, operation, field, what), op); err != nil {
		g.t.Fatal(err)
	}
	got := v.operate(g.agentID, op)
	if strings.HasPrefix(got, "OPERATION_FINISHED") {
		return done
	}
	return got
}

// containerOf returns the container of alice's or bob's task.
func (g *governed) containerOf(whose string) (id string) {
	g.t.Helper()
	eventually(g.t, "the task has a container", func() error {
		var list []struct {
			ID       string `json:"container_id"`
			Executor string `json:"executor_id"`
		}
		if err := g.agent.get("/containers", &list); err != nil {
			return err
		}
		for _, one := range list {
			if one.Executor == "task-of-"+whose {
				id = one.ID
				return nil
			}
		}
		return errors.New("there is none")
	})
	return id
}
