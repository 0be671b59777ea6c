package daemon

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// The silent connections of standbys don't fill the leader's log, but a panic is reported.
func TestLogOfAPI(t *testing.T) {
	defer zerolog.SetGlobalLevel(zerolog.GlobalLevel())
	zerolog.SetGlobalLevel(zerolog.DebugLevel)
	var listeners [2]net.Listener
	for i := range listeners {
		var err error
		if listeners[i], err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
	}
	logged, log := io.Pipe()
	defer time.AfterFunc(hosttest.Patience, func() { log.Close() }).Stop()
	lines := bufio.NewScanner(logged)
	api := &apiAddress{listeners: []net.Listener{tls.NewListener(listeners[0], &tls.Config{}), listeners[1]}}
	defer api.serve(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("a defect") }), zerolog.New(log))()
	for i, test := range []struct{ request, want string }{
		{"", `{"level":"debug","error":"http: TLS handshake error`},
		{"GET / HTTP/1.0\r\n\r\n", `{"level":"error","error":"http: panic serving`},
	} {
		connection, err := net.Dial("tcp", listeners[i].Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		io.WriteString(connection, test.request)
		connection.Close()
		if lines.Scan(); !strings.HasPrefix(lines.Text(), test.want) {
			t.Errorf("got %s, want %s", lines.Text(), test.want)
		}
	}
}
