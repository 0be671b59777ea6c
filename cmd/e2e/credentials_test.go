package e2e

import (
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// user adds credentials to every request.
type user struct{ name, secret string }

func (u user) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.SetBasicAuth(u.name, u.secret)
	return http.DefaultTransport.RoundTrip(r)
}

// Authentication is enabled in a running cluster in two steps, and the agent keeps its ID: first all daemons get
// credentials, then master and agent require them. Commands support every way to provide credentials, requests without
// them are rejected, and the secret is never shown.
func TestAuthenticationInCluster(t *testing.T) {
	t.Parallel()
	const secret = "hidden-secret"
	dir := t.TempDir()
	known, own := filepath.Join(dir, "credentials"), filepath.Join(dir, "credential")
	write(t, known, `{"credentials": [{"principal": "node", "secret": "`+secret+`"}, {"principal": "ops", "secret": "`+secret+`"}]}`)
	write(t, own, "node "+secret+"\n")
	master := start(t, "master", "--work_dir="+filepath.Join(dir, "master"), "--allocation_interval=10ms")
	agentFlags := []string{"--master=" + master.address, "--resources=cpus:1;mem:128;disk:64", "--registration_backoff_factor=10ms"}
	agent := start(t, "agent", append(agentFlags, "--work_dir="+filepath.Join(dir, "agent"))...)
	master.awaitAgents(1)
	awaitStoredIDs(t, agent)
	id := agentID(t, master)

	agent.kill(syscall.SIGKILL)
	agent.args = append(agent.args, "--credential="+own, "--http_credentials="+known, "--authenticate_http_readonly", "--authenticate_http_readwrite")
	agent.restart()
	master.awaitAgents(1)

	master.kill(syscall.SIGKILL)
	master.args = append(master.args, "--credentials="+known, "--admins=node,ops", "--authenticate_agents", "--authenticate_frameworks",
		"--authenticate_http_readonly", "--authenticate_http_readwrite", "--authenticate_http_frameworks")
	master.restart()
	master.client = &http.Client{Transport: user{"ops", secret}}
	master.awaitAgents(1)
	if now := agentID(t, master); now != id {
		t.Errorf("the agent was %s and is %s", id, now)
	}

	stranger := start(t, "agent", append(agentFlags, "--work_dir="+filepath.Join(dir, "stranger"))...)
	eventually(t, "the rejected agent logs the reason", func() error {
		if !strings.Contains(stranger.log.String(), "requires every agent to authenticate") {
			return errors.New("it is not")
		}
		return nil
	})

	for path, realm := range map[string]string{
		"/state": "mesos-master-readonly", "/api/v1": "mesos-master-readwrite", "/api/v1/scheduler": "mesos-master-scheduler",
		"/health": "", "/version": "", "/": "", // which are public in Mesos
	} {
		response, err := http.Get("http://" + master.address + path)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		challenge := response.Header.Get("WWW-Authenticate")
		if realm == "" && response.StatusCode != 200 || realm != "" && (response.StatusCode != 401 || challenge != `Basic realm="`+realm+`"`) {
			t.Errorf("%s without authentication: %s, %s", path, response.Status, challenge)
		}
	}

	hello := []string{"execute", "--name=hello", "--command=echo hello", "--resources=cpus:0.1;mem:32", "--follow"}
	for name, way := range map[string]struct{ env, args []string }{
		"file":        {nil, []string{"--master=" + master.address, "--credential=" + own}},
		"environment": {[]string{"MESOS_PRINCIPAL=ops", "MESOS_SECRET=" + secret}, []string{"--master=" + master.address}},
		"URL":         {nil, []string{"--master=http://ops:" + secret + "@" + master.address}},
	} {
		if got := troupe(t, way.env, append(hello, way.args...)...); got.status != 0 || !strings.Contains(got.stdout, "hello") || strings.Contains(got.String(), secret) {
			t.Errorf("%s: %v", name, got)
		}
		if got := troupe(t, way.env, append([]string{"ps"}, way.args...)...); got.status != 0 {
			t.Errorf("%s: %v", name, got)
		}
	}
	if got := troupe(t, nil, "ps", "--master="+master.address); got.status == 0 || !strings.Contains(got.stderr, "--credential") {
		t.Errorf("without a credential: %v", got)
	}
	if got := troupe(t, nil, "ps", "--master=http://ops:"+secret+"x@"+master.address); got.status == 0 || strings.Contains(got.String(), secret) {
		t.Errorf("with a wrong one: %v", got)
	}
	for _, d := range []*daemon{master, agent} {
		if strings.Contains(d.log.String(), secret) {
			t.Errorf("the log of the %s has the secret", d.name)
		}
	}
}

func agentID(t *testing.T, master *daemon) string {
	t.Helper()
	var state struct{ Slaves []struct{ ID string } }
	if err := master.get("/slaves", &state); err != nil || len(state.Slaves) != 1 {
		t.Fatalf("got %+v, %v", state, err)
	}
	return state.Slaves[0].ID
}

// An executor receives a token that identifies it to its agent. Calls for executors without a token are rejected.
func TestExecutorAuthenticates(t *testing.T) {
	t.Parallel()
	key := filepath.Join(t.TempDir(), "key")
	write(t, key, "a key\n")
	master, agents := cluster(t, 1, "--authenticate_http_executors", "--jwt_secret_key="+key)
	s := subscribe(t, master, inJSON, devInfo("tokens"))
	defer s.simple(schedulerv1.Call_TEARDOWN)
	s.launch(s.offer(), executorTask(t, "one", ownExecutor(t, s, inJSON)))
	s.expect("one", mesos.TaskState_TASK_RUNNING)
	response, err := http.Post("http://"+agents[0].address+"/api/v1/executor", inJSON, strings.NewReader(`{"type":"HEARTBEAT"}`))
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	if got := response.Header.Get("WWW-Authenticate"); response.StatusCode != 401 || got != `Bearer realm="mesos-agent-executor"` {
		t.Errorf("unauthenticated clients receive %s, %s", response.Status, got)
	}
}
