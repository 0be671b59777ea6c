package zookeeper

import (
	"encoding/binary"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// After a reconnect, the first response is delayed until the watches are restored, because the library would otherwise
// restore them with the ID of a later change. Without watches, it is delayed for a short time.
func TestWatchesAreRestoredFirst(t *testing.T) {
	const exists = 3
	for _, test := range []struct {
		name     string
		requests []uint32
		restored time.Duration // when the library restores the watches; 0: there are none
		want     time.Duration
	}{
		{"watches follow a request", []uint32{exists}, 20 * time.Millisecond, 20 * time.Millisecond},
		{"watches precede a request", []uint32{setWatches, exists}, 0, 0},
		{"no watches", []uint32{exists}, 0, restoreLimit},
		{"authentication", []uint32{setAuth}, 0, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, server := net.Pipe()
				defer client.Close()
				defer server.Close()
				defer synctest.Wait() // The response is released before the write of the watches returns.
				go io.Copy(io.Discard, server)
				conn := newWatchOrder(client)
				send := func(kind uint32) {
					request := binary.BigEndian.AppendUint32(make([]byte, 8), kind)
					if _, err := conn.Write(request); err != nil {
						t.Error(err)
					}
				}
				send(setWatches) // opens the session, which has no type
				for _, kind := range test.requests {
					send(kind)
				}
				if test.restored > 0 {
					time.AfterFunc(test.restored, func() { send(setWatches) })
				}
				started := time.Now()
				go server.Write([]byte("response"))
				response := make([]byte, len("response"))
				if _, err := io.ReadFull(conn, response); err != nil || string(response) != "response" {
					t.Fatalf("received %q, %v", response, err)
				}
				if delay := time.Since(started); delay != test.want {
					t.Errorf("the response was delayed by %v, want %v", delay, test.want)
				}
			})
		})
	}
}
