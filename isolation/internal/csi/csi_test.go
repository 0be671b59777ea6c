package csi

import (
	"bytes"
	"encoding/binary"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Incomplete responses are errors, because the agent would ignore capabilities after their end.
func TestInvalidResponses(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "socket")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	var response []byte
	protocols := &http.Protocols{}
	protocols.SetUnencryptedHTTP2(true)
	server := &http.Server{Protocols: protocols, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Trailer", "Grpc-Status")
		w.Write(response)
		w.Header().Set("Grpc-Status", "0")
	})}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	plugin := &Plugin{socket: socket}
	for _, test := range []struct {
		announced, sent int
		want            string
	}{{3, 3, ""}, {3, 2, "invalid response"}, {4 << 20, 4 << 20, ""}, {5 << 20, 5 << 20, "exceeds 4194304 bytes"}} {
		response = append(binary.BigEndian.AppendUint32([]byte{0}, uint32(test.announced)), make([]byte, test.sent)...)
		got, err := plugin.call(t.Context(), "NodeGetCapabilities", nil)
		if test.want == "" && (err != nil || len(got) != test.sent) || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%d of %d bytes: got %d bytes, %v", test.sent, test.announced, len(got), err)
		}
	}
}

func TestRotateLog(t *testing.T) {
	log := filepath.Join(t.TempDir(), "log")
	output, err := os.OpenFile(log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	for _, text := range []string{"old", strings.Repeat("x", logLimit-3) + "end", "new"} {
		if _, err := output.WriteString(text); err != nil {
			t.Fatal(err)
		}
		if err := rotateLog(log); err != nil {
			t.Fatal(err)
		}
	}
	if content, err := os.ReadFile(log); err != nil || string(content) != "new" {
		t.Errorf("the log contains %d bytes, %v", len(content), err)
	}
	if content, err := os.ReadFile(log + ".1"); err != nil || len(content) != logLimit || !bytes.HasSuffix(content, []byte("xend")) {
		t.Errorf("the older log contains %d bytes, %v", len(content), err)
	}
}
