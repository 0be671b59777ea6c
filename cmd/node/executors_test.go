package node

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cluster/libprocess/libprocesstest"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	v0 "github.com/troupe-project/troupe/messages/mesos/v0"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// verifiedScene is an agent that requires TLS and verifies executors, with one executor that hasn't subscribed.
type verifiedScene struct {
	*oldExecutor
	t       *testing.T
	restart func(verify bool)
}

func newVerifiedScene(t *testing.T, verify bool) *verifiedScene {
	hosttest.Long(t)
	dir := processtest.TempDir(t)
	authority, err := invitation.OpenAuthority(dir)
	if err == nil {
		_, err = authority.Certify([]string{"host", "127.0.0.1"}, time.Hour)
	}
	if err != nil {
		t.Fatal(err)
	}
	files := transport.TLS{CA: filepath.Join(dir, "ca.crt"), Cert: filepath.Join(dir, "host.crt"), Key: filepath.Join(dir, "host.key")}
	lenient := files
	lenient.Downgrade = true // for the scheduler
	master, workDir := startBrittle(t, MasterOptions{Place: Place{Bind: "127.0.0.1:0", TLS: &lenient}}), filepath.Join(dir, "agent")
	configure := func(options *AgentOptions) {
		options.TLS, options.VerifyExecutors = &files, verify
		options.Agent.ExecutorReregistrationTimeoutNanos = new(int64(patience))
	}
	s := &verifiedScene{t: t, oldExecutor: launchOldExecutor(t, master, workDir, configure)}
	s.restart = func(now bool) {
		s.agent.Stop()
		verify = now
		s.agent = startBrittleAgentOf(t, master.Address(), workDir, s.agent.Address(), configure)
	}
	return s
}

// asUser connects through another process of the executor's user. The test's own connections are those of the agent's
// process, which belong to no executor.
func (s *verifiedScene) asUser(address string) (net.Conn, error) {
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	near, far := os.NewFile(uintptr(pair[0]), "near"), os.NewFile(uintptr(pair[1]), "far")
	defer near.Close()
	defer far.Close()
	relay := exec.Command("bash", "-c", `exec 3<>/dev/tcp/$0; cat <&3 & exec cat >&3`, strings.Replace(address, ":", "/", 1))
	relay.Stdin, relay.Stdout, relay.SysProcAttr = far, far, &syscall.SysProcAttr{Setpgid: true}
	if err := relay.Start(); err != nil {
		return nil, err
	}
	s.t.Cleanup(func() {
		syscall.Kill(-relay.Process.Pid, syscall.SIGKILL)
		relay.Wait()
	})
	return net.FileConn(near)
}

func asStranger(address string) (net.Conn, error) { return net.Dial("tcp", address) }

type dialer func(address string) (net.Conn, error)

func encrypted(dial dialer) dialer {
	return func(address string) (net.Conn, error) {
		conn, err := dial(address)
		return tls.Client(conn, &tls.Config{InsecureSkipVerify: true}), err
	}
}

// post returns the status of a request; 0: the agent has closed the connection.
func (s *verifiedScene) post(dial dialer, path, body string, headers ...string) int {
	s.t.Helper()
	conn, err := dial(s.agent.Address())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(patience))
	fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: agent\r\nContent-Type: application/json\r\nContent-Length: %d\r\n%s\r\n%s",
		path, len(body), strings.Join(append(headers, ""), "\r\n"), body)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0
	}
	return response.StatusCode
}

func (s *verifiedScene) call(dial dialer, kind, token string) int {
	s.t.Helper()
	return s.post(dial, "/api/v1/executor", fmt.Sprintf(`{"type":%q,"subscribe":{},"framework_id":{"value":%q},"executor_id":{"value":%q}}`,
		kind, s.framework.GetValue(), s.id.GetValue()), "Authorization: Bearer "+token)
}

// resubscribe subscribes after a restart. Like an executor, it repeats the call while the agent is recovering its containers.
func (s *verifiedScene) resubscribe(dial dialer, token string) {
	s.t.Helper()
	hosttest.Eventually(s.t, "the executor subscribes", func() error {
		status := s.call(dial, "SUBSCRIBE", token)
		if status == http.StatusServiceUnavailable {
			return fmt.Errorf("status %d", status)
		} else if status != http.StatusOK {
			s.t.Fatalf("the executor gets status %d", status)
		}
		return nil
	})
}

// token returns the one in the environment of the executor's process.
func (s *verifiedScene) token() (token string) {
	hosttest.Eventually(s.t, "the executor has a token", func() error {
		environments, _ := filepath.Glob("/proc/[0-9]*/environ")
		for _, path := range environments {
			content, _ := os.ReadFile(path)
			if _, rest, found := strings.Cut(string(content), "MESOS_EXECUTOR_AUTHENTICATION_TOKEN="); found && strings.Contains(string(content), s.framework.GetValue()) {
				token, _, _ = strings.Cut(rest, "\x00")
				return nil
			}
		}
		return os.ErrNotExist
	})
	return token
}

func TestOnlyTheExecutorUsesItsAPI(t *testing.T) {
	s := newVerifiedScene(t, true)
	token := s.token()
	for _, round := range []string{"at first", "after a restart"} {
		if round == "after a restart" {
			s.restart(true)
			s.resubscribe(encrypted(asStranger), token)
		}
		for _, test := range []struct {
			who      string
			dial     dialer
			token    string
			accepted bool
		}{
			{"token", encrypted(asStranger), token, true},
			{"token without TLS", asStranger, token, true},
			{"user", encrypted(s.asUser), "", true},
			{"user without TLS, with an invalid token", s.asUser, "invalid", true},
			{"stranger", encrypted(asStranger), "", false},
			{"stranger without TLS", asStranger, "", false},
			{"stranger with a changed token", encrypted(asStranger), token[:len(token)-8] + "AAAAAAAA", false},
		} {
			for _, kind := range []string{"SUBSCRIBE", "HEARTBEAT"} {
				if status := s.call(test.dial, kind, test.token); test.accepted && status/100 != 2 || !test.accepted && status != http.StatusForbidden {
					t.Errorf("%s, %s, %s: status %d", round, test.who, kind, status)
				}
			}
		}
	}
	for _, path := range []string{"/state", "/api/v1", "/api/v1/executor/../../../state", "/health", "/slave(1)/mesos.internal.RunTaskMessage"} {
		for _, headers := range [][]string{nil, {"Libprocess-From: master@127.0.0.1:1"}} {
			if status := s.post(asStranger, path, "", headers...); status != 0 {
				t.Errorf("%s with %q needs no TLS: status %d", path, headers, status)
			}
		}
	}
}

// An executor that has no token, because an earlier version started it, subscribes during the agent's recovery.
func TestExecutorSurvivesTheStartOfVerification(t *testing.T) {
	s := newVerifiedScene(t, false)
	if status := s.call(encrypted(asStranger), "SUBSCRIBE", ""); status != http.StatusOK {
		t.Fatalf("without verification: status %d", status)
	}
	s.restart(true)
	if status := s.call(encrypted(asStranger), "SUBSCRIBE", ""); status != http.StatusForbidden {
		t.Errorf("a stranger gets status %d", status)
	}
	s.resubscribe(s.asUser, "")
}

func TestOnlyTheExecutorUsesLibprocess(t *testing.T) {
	s := newVerifiedScene(t, true)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.Scheduler = libprocesstest.NewAt(t, listener, s.asUser, s.agent.Address(), "executor(1)")
	refuses := func(name string, message proto.Message) {
		t.Helper()
		body, _ := proto.Marshal(message)
		for _, dial := range []dialer{asStranger, encrypted(asStranger)} {
			if status := s.post(dial, "/slave(1)/mesos.internal."+name, string(body), "Libprocess-From: "+s.PID()); status != http.StatusNotFound {
				t.Errorf("%s of a stranger: status %d", name, status)
			}
		}
	}
	refuses("RegisterExecutorMessage", &v0.RegisterExecutorMessage{FrameworkId: s.framework, ExecutorId: s.id})
	refuses("ReregisterExecutorMessage", &v0.ReregisterExecutorMessage{FrameworkId: s.framework, ExecutorId: s.id})
	s.register(t)
	update := s.update(t, "one", mesos.TaskState_TASK_RUNNING, "0123456789abcdef")
	s.Hear("StatusUpdateAcknowledgementMessage", &wire.AcknowledgeStatusUpdate{})
	refuses("StatusUpdateMessage", &wire.ForwardStatusUpdate{Update: update, Pid: new(s.PID())})
	refuses("ExecutorToFrameworkMessage", &wire.ExecutorMessage{AgentId: s.agentID, FrameworkId: s.framework, ExecutorId: s.id, Data: []byte("forged")})

	s.restart(true)
	s.Hear("ReconnectExecutorMessage", &v0.ReconnectExecutorMessage{})
	s.Link()
	s.tell(t, "ReregisterExecutorMessage", &v0.ReregisterExecutorMessage{FrameworkId: s.framework, ExecutorId: s.id})
	s.Hear("ExecutorReregisteredMessage", &v0.ExecutorReregisteredMessage{})
}
