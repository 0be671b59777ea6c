package batchjobs

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	pb "github.com/troupe-project/troupe/messages/batch"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// newLeader is a master that knows one framework, and forwards requests to the queue only after a takeover.
type newLeader struct {
	framework string
	takeover  time.Time
}

func (m newLeader) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch {
	case !strings.HasPrefix(r.URL.Path, "/services/"):
		known := []*masterv1.Response_GetFrameworks_Framework{{
			FrameworkInfo: &mesos.FrameworkInfo{User: new("root"), Name: &m.framework}, Active: new(false), Connected: new(false), Recovered: new(true),
		}}
		body, err := proto.Marshal(&masterv1.Response{GetFrameworks: &masterv1.Response_GetFrameworks{Frameworks: known}})
		if err != nil {
			return nil, err
		}
		w.Write(body)
	case time.Now().Before(m.takeover):
		w.WriteHeader(http.StatusNotFound)
	default:
		w.WriteString(`{"id": 1}`)
	}
	return w.Result(), nil
}

func TestClientWaitsForStandby(t *testing.T) {
	for framework, want := range map[string]error{pb.Service: nil, "marathon": errAbsent} {
		synctest.Test(t, func(t *testing.T) {
			client := &http.Client{Transport: newLeader{framework, time.Now().Add(15 * time.Second)}}
			c := Client{cli.Endpoint{Access: cli.Access{Scheme: "http", Client: client}, Address: "127.0.0.1:5050"}}
			if _, err := c.Submit(t.Context(), &pb.Job{}); !errors.Is(err, want) {
				t.Errorf("the master knows %s: got %v, want %v", framework, err, want)
			}
		})
	}
}

func TestSubmitNamesInvalidVariable(t *testing.T) {
	_, err := Client{}.Submit(t.Context(), &pb.Job{Env: map[string]string{"HOME": "/home/ann", "CITY": "K\xf6ln"}})
	if err == nil || !strings.Contains(err.Error(), `"CITY"`) {
		t.Errorf("got %v, want the name of the variable", err)
	}
}

func TestSubmitNamesInvalidLine(t *testing.T) {
	_, err := Client{}.Submit(t.Context(), &pb.Job{Script: "#!/bin/sh\necho K\xf6ln\n"})
	if err == nil || !strings.HasPrefix(err.Error(), "line 2 of the script") {
		t.Errorf("got %v, want the number of the line", err)
	}
}
