package zookeeper

import (
	"errors"
	"net"
	"testing"

	"github.com/go-zookeeper/zk"
)

// Callers repeat a request after zk.ErrConnectionClosed, and the client library returns the error of a write unchanged.
func TestFailedWriteIsLostConnection(t *testing.T) {
	client, server := net.Pipe()
	defer client.Close()
	server.Close()
	if _, err := (&handshake{Conn: client}).Write([]byte("request")); !errors.Is(err, zk.ErrConnectionClosed) {
		t.Errorf("error %v, want %v", err, zk.ErrConnectionClosed)
	}
}
