package api

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/apitest"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
)

// distant is a client whose connection transfers 64 KB per second, on the clock of the test's bubble.
type distant struct {
	*httptest.ResponseRecorder
	deadline time.Time
}

func (d *distant) SetWriteDeadline(at time.Time) error {
	d.deadline = at
	return nil
}

func (d *distant) Write(piece []byte) (int, error) {
	hosttest.Advance(time.Duration(len(piece)) * time.Second / (64 << 10))
	if time.Now().After(d.deadline) {
		return 0, os.ErrDeadlineExceeded
	}
	return d.ResponseRecorder.Write(piece)
}

// A slow client gets the whole registry without a timeout, as long as it keeps reading.
func TestBackupOverSlowConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := apitest.NewNode(func(*apitest.Node, actors.Message) (actors.Message, error) {
			return &local.RegistryCopied{Entries: []*local.Entry{{Key: "agents", Value: make([]byte, 4<<20)}}}, nil
		})
		m := NewMaster(MasterConfig{Messenger: node.Messenger()})
		m.View().Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: leading()})
		client := &distant{ResponseRecorder: httptest.NewRecorder()}
		m.ServeHTTP(client, httptest.NewRequest(http.MethodGet, "/registry/backup", nil))
		if backup, err := statestore.ReadBackup(client.Body); err != nil || len(backup.Entries) != 1 {
			t.Errorf("%d: %d entries, %v", client.Code, len(backup.Entries), err)
		}
	})
}

// slowUpload records whether the timeout for reading the request was disabled.
type slowUpload struct {
	*httptest.ResponseRecorder
	allowed bool
}

func (s *slowUpload) SetReadDeadline(deadline time.Time) error {
	s.allowed = deadline.IsZero()
	return nil
}

// The upload of a large backup over a slow connection can take longer than the timeout for other requests.
func TestRestoreHasNoTimeout(t *testing.T) {
	m := NewMaster(MasterConfig{Quorum: func(context.Context, actors.Message) (actors.Message, error) { return nil, errors.New("not reached") }})
	w := &slowUpload{ResponseRecorder: httptest.NewRecorder()}
	m.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/quorum/restore", strings.NewReader("not a backup")))
	if w.Code != http.StatusBadRequest || !w.allowed {
		t.Errorf("status %d, timeout disabled: %v", w.Code, w.allowed)
	}
}
