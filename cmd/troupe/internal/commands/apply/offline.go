package apply

import (
	"context"
	"net/http"
	"net/http/httptest"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/live"
	chronosapi "github.com/troupe-project/troupe/cluster/api/chronos"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	marathonapi "github.com/troupe-project/troupe/cluster/api/marathon"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// offline returns a planner with an empty Marathon and an empty Chronos in this process, which check definitions by the
// rules of a cluster. Call stop at the end.
func (p planner) offline() (offline planner, stop func(), err error) {
	runtime := live.NewNode(live.Config{Address: "127.0.0.1:0", Log: zerolog.Nop()}) // It doesn't listen.
	stop = func() { runtime.Stop(context.Background()) }
	spawn := func(name string, scheduler framework.Scheduler) error {
		_, _, err := driver.Spawn(runtime, name, actors.PID{}, driver.Options{Info: &mesos.FrameworkInfo{Name: &name, User: new("")}, Log: zerolog.Nop()}, scheduler)
		return err
	}
	if err = spawn("marathon", marathon.New(marathon.Config{})); err == nil {
		err = spawn("chronos", chronos.New(chronos.Config{}))
	}
	if err != nil {
		stop()
		return p, nil, err
	}
	p.marathon = p.marathon.Inside(inProcess(marathonapi.New(marathonapi.Config{}, runtime.Messenger(), runtime.PID("marathon"))))
	p.chronos = p.chronos.Inside(inProcess(chronosapi.New(gateway.Config{}, runtime.Messenger(), runtime.PID("chronos"))))
	p.leader = func(context.Context) (cli.Endpoint, error) { return cli.Endpoint{}, nil }
	p.withoutCluster = true
	return p, stop, nil
}

// inProcess returns a client whose requests are handled in this process.
func inProcess(handler http.Handler) *http.Client { return &http.Client{Transport: handled{handler}} }

type handled struct{ http.Handler }

// RoundTrip implements http.RoundTripper.
func (h handled) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body == nil {
		r.Body = http.NoBody
	}
	recorder := httptest.NewRecorder()
	h.ServeHTTP(recorder, r)
	return recorder.Result(), nil
}
