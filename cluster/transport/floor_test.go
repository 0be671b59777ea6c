package transport_test

import (
	"bufio"
	"encoding/binary"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/version"
	"github.com/troupe-project/troupe/messages/wire"
)

// supported tells for reported versions whether they are accepted. Only early versions of Troupe use frames and report none.
var supported = map[string]bool{"0.4.0+6": true, "0.4.0+5": false, "0.3.0+5": false, "": false}

const step = "upgrade to 0.4.0 first"

func TestFloorOfAgents(t *testing.T) {
	t.Parallel()
	for reported, isSupported := range supported {
		t.Run(reported, func(t *testing.T) {
			t.Parallel()
			refused := make(chan string, 1)
			n := begin(t, func(s *setting) {
				s.Allow = []transport.Rule{{From: "agent", To: []string{"inbox"}, Messages: []string{"troupe.wire.RegisterAgent"}}}
				s.TooOld = func(_ transport.Peer, cause *version.TooOldError) { refused <- cause.Reported }
			})
			registration := &wire.RegisterAgent{Agent: &mesos.AgentInfo{Hostname: new("a")}, TroupeVersion: &reported}
			encoded, _ := proto.Marshal(registration)
			f := forge(t, n)
			f.greet()
			f.Send(&wire.Frame{Items: sequence(&wire.Item{Item: &wire.Item_Letter{Letter: &wire.Letter{
				To: new("inbox"), Type: new("troupe.wire.RegisterAgent"), Message: encoded}}})})
			if isSupported {
				n.expect(registration)
			} else if err := f.end(); !strings.Contains(err.Error(), step) || <-refused != reported {
				t.Errorf("%q: the stream ends with %v", reported, err)
			}
		})
	}
}

func TestFloorInHello(t *testing.T) {
	t.Parallel()
	f, old := forge(t, begin(t)), hello()
	old.TroupeVersion = new("0.3.0+5")
	f.Send(&wire.Frame{Hello: old})
	if err := f.end(); !strings.Contains(err.Error(), step) {
		t.Errorf("the stream ends with %v", err)
	}
}

// end returns the error with which the stream ends.
func (f *forger) end() (err error) {
	for err == nil {
		_, err = f.Receive()
	}
	return err
}

// An old master receives no message, only the reason.
func TestFloorOfMasters(t *testing.T) {
	for reported, isSupported := range supported {
		received := make(chan string, 1)
		master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/health" {
				w.Header().Set(version.Header, reported)
				return
			}
			conn, _, _ := http.NewResponseController(w).Hijack()
			defer conn.Close()
			frame, _ := proto.Marshal(&wire.Frame{Hello: hello()})
			conn.Write(append(binary.BigEndian.AppendUint32([]byte("HTTP/1.1 101 Switching Protocols\r\n\r\n"), uint32(len(frame))), frame...))
			in, length := bufio.NewReader(conn), uint32(0)
			binary.Read(in, binary.BigEndian, &length)
			first, _ := io.ReadAll(io.LimitReader(in, int64(length&^(1<<31))))
			received <- string(first)
		}))
		defer master.Close()
		agent, to := begin(t), actors.PID{Name: "echo", Address: master.Listener.Addr().String()}
		agent.messenger.Watch(to)
		if first := <-received; strings.Contains(first, "echo") != isSupported || strings.Contains(first, step) == isSupported {
			t.Errorf("%q: the master has received %q", reported, first)
		}
		if notice, _ := agent.take().msg.(*local.NodeDisconnected); strings.Contains(notice.GetReason(), step) == isSupported {
			t.Errorf("%q: the agent's actor has received %v", reported, notice)
		}
	}
}
