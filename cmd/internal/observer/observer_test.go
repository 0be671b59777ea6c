package observer

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/actors/replay"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// counter responds with the number of its messages, so a replay differs unless it begins with the right state.
type counter struct {
	count      int64
	credential *mesos.Credential
}

var crash, hello = wrapperspb.Bool(true), wrapperspb.String("hello")

func (c *counter) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *wrapperspb.BoolValue:
		panic("on request")
	case *mesos.Credential:
		c.credential = msg
	}
	c.count++
	ctx.Reply(wrapperspb.Int64(c.count))
}

var counterSpec = actors.Spec{New: func(actors.Message) actors.Actor { return &counter{} }}

// function is an actor that can't be saved in an image.
type function func(actors.Context, actors.Message)

func (f function) Receive(ctx actors.Context, msg actors.Message) { f(ctx, msg) }

func (f function) spec() actors.Spec {
	return actors.Spec{OnPanic: actors.StopActor, New: func(actors.Message) actors.Actor { return f }}
}

// fixture is a node with a counter and an observer.
type fixture struct {
	*testing.T
	node *live.Node
	url  string
	// interrupt cancels all requests, as the end of a daemon does.
	interrupt func()
}

func start(t *testing.T, permanent actors.Recorder) *fixture {
	f := &fixture{T: t, node: live.NewNode(live.Config{Address: "127.0.0.1:0", Recorder: permanent})}
	t.Cleanup(func() { f.node.Stop(context.Background()) })
	f.node.Register("counter", counterSpec)
	f.spawn("counter", counterSpec)
	observer := New(f.node, trace.Options{})
	serving, interrupt := context.WithCancel(t.Context())
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(serving, cancel)()
		observer.ServeHTTP(w, r.WithContext(ctx))
	}))
	t.Cleanup(server.Close)
	f.url, f.interrupt = server.URL, interrupt
	return f
}

func (f *fixture) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// spawn returns when the actor has handled Started and one more message.
func (f *fixture) spawn(name string, spec actors.Spec) {
	_, err := f.node.SpawnAs(name, "counter", spec, nil)
	f.check(err)
	f.ask(name, hello)
}

func (f *fixture) send(name string, msg actors.Message) {
	f.node.Messenger().Send(f.node.PID(name), msg)
}

func (f *fixture) ask(name string, msg actors.Message) {
	_, err := f.node.Messenger().Ask(f.Context(), f.node.PID(name), msg)
	f.check(err)
}

// stop ensures that the actor's last turn has ended, which its response doesn't.
func (f *fixture) stop(name string) { f.check(f.node.StopActor(f.Context(), f.node.PID(name))) }

func (f *fixture) post(query string) *http.Response {
	response, err := http.Post(f.url+RecordingPath+"?"+query, "", nil)
	f.check(err)
	f.Cleanup(func() { response.Body.Close() })
	return response
}

const unlimited = "duration=1hrs&size=1GB"

// record returns when the recording runs. finish waits for its end.
func (f *fixture) record(query string) (finish func() (path string, summary Summary)) {
	events := json.NewDecoder(f.post(query).Body)
	var file []byte
	next := func() (event Event) {
		f.check(events.Decode(&event))
		file = append(file, event.Data...)
		return event
	}
	for next().Data != nil {
	}
	return func() (string, Summary) {
		for {
			if end := next().End; end != nil {
				path := filepath.Join(f.TempDir(), "test.trace")
				f.check(os.WriteFile(path, file, 0o600))
				return path, *end
			}
		}
	}
}

// replay returns the number of messages, which must all be identical.
func (f *fixture) replay(path string) uint64 {
	f.Helper()
	source, err := replay.Open(path)
	f.check(err)
	defer source.Close()
	result, err := replay.Run(source, replay.Options{Kinds: map[actors.Kind]actors.Spec{"counter": counterSpec}})
	if err != nil || result.Difference != nil || result.Orphans > 0 {
		f.Fatal(result, result.Difference, err)
	}
	return result.Messages
}

func TestStuckActor(t *testing.T) {
	f := start(t, nil)
	stuck := make(chan struct{}, 1)
	f.spawn("parent", function(func(ctx actors.Context, msg actors.Message) {
		switch msg.(type) {
		case *local.Started:
			ctx.Spawn("child", "counter", nil)
		case *wrapperspb.Int64Value:
			stuck <- struct{}{}
			<-t.Context().Done()
		}
		ctx.Reply(hello)
	}).spec())
	f.send("child", crash)
	f.ask("child", hello)
	f.send("parent", wrapperspb.Int64(0))
	<-stuck
	f.send("parent", hello)
	f.send("parent", hello)

	response, err := http.Get(f.url + TreePath)
	f.check(err)
	defer response.Body.Close()
	var tree Tree
	f.check(json.NewDecoder(response.Body).Decode(&tree))
	for i := range tree.Actors {
		tree.Actors[i].WaitSeconds = 0
	}
	want := []Actor{
		{Name: "child", PID: f.node.PID("child").Text(), Parent: "parent", Kind: "counter", Policy: "restart", Restarts: 1, Handled: 4},
		{Name: "counter", PID: f.node.PID("counter").Text(), Kind: "counter", Policy: "restart", Handled: 2},
		{Name: "parent", PID: f.node.PID("parent").Text(), Kind: "counter", Policy: "stop", Mailbox: 2, Handled: 3},
	}
	if !slices.Equal(tree.Actors, want) {
		t.Errorf("got  %+v\nwant %+v", tree.Actors, want)
	}

	finish := f.record(unlimited)
	f.ask("counter", hello)
	f.stop("counter")
	f.interrupt()
	if path, _ := finish(); f.replay(path) != 1 {
		t.Error("the other actors weren't recorded")
	}
}

// A recording has running, restarted and new actors. The recording of --trace misses nothing before, during and after it.
func TestRecordingReplays(t *testing.T) {
	dir := t.TempDir()
	permanent, err := trace.NewRecorder(trace.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	f := start(t, permanent)
	f.spawn("lasting", counterSpec)
	finish := f.record(unlimited)
	f.ask("lasting", hello)
	f.ask("counter", hello)
	f.send("counter", crash)
	f.ask("counter", hello)
	f.spawn("new", counterSpec)
	f.stop("counter")
	f.stop("new")
	f.ask("lasting", hello) // This turn may end after the recording.
	f.interrupt()
	path, summary := finish()
	if got := f.replay(path); got != 7 && got != 8 || summary.Dropped != 0 || summary.Error != errInterrupted.Error() {
		t.Errorf("%d messages, %+v", got, summary)
	}
	f.ask("lasting", hello)
	f.stop("lasting")
	f.check(permanent.Close())
	if got := f.replay(dir); got != 13 {
		t.Errorf("the permanent recording has %d messages", got)
	}
}

func TestSecretsAreMasked(t *testing.T) {
	f := start(t, nil)
	f.ask("counter", &mesos.Credential{Principal: new("in the image"), Secret: new("hunter2-hunter2")})
	finish := f.record(unlimited)
	f.ask("counter", &mesos.Credential{Principal: new("in a turn"), Secret: new("hunter2-hunter2")})
	f.stop("counter")
	f.interrupt()
	path, _ := finish()
	source, err := replay.Open(path)
	f.check(err)
	defer source.Close()
	recording, err := replay.Load(source)
	f.check(err)
	var all []byte
	for _, record := range recording.Records {
		all, err = proto.MarshalOptions{}.MarshalAppend(all, record)
		f.check(err)
	}
	for text, want := range map[string]bool{"in the image": true, "in a turn": true, "hunter2": false} {
		if bytes.Contains(all, []byte(text)) != want {
			t.Errorf("the recording contains %q: %v", text, !want)
		}
	}
}

func TestOneRecordingEndsWithItsClient(t *testing.T) {
	f := start(t, nil)
	first := f.post(unlimited)
	if second := f.post(unlimited); first.StatusCode != http.StatusOK || second.StatusCode != http.StatusConflict {
		t.Fatal(first.Status, second.Status)
	}
	first.Body.Close()
	hosttest.Eventually(t, "the next recording starts", func() error {
		if next := f.post(unlimited); next.StatusCode != http.StatusOK {
			return fmt.Errorf("status %s", next.Status)
		}
		return nil
	})
}

func TestLimits(t *testing.T) {
	f := start(t, nil)
	for query, want := range map[string]string{
		"": "duration", "duration=0s&size=1MB": "duration", "duration=2hrs&size=1MB": "at most 1hrs", "duration=1s&size=1B": "size", "duration=1s&size=2GB": "to 1GB",
	} {
		response := f.post(query)
		if text, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusBadRequest || !strings.Contains(string(text), want) {
			t.Errorf("%q: %s %s", query, response.Status, text)
		}
	}
	if _, summary := f.record("duration=1ms&size=1GB")(); summary != (Summary{}) {
		t.Errorf("after the time limit: %+v", summary)
	}

	finish := f.record("duration=1hrs&size=3MB")
	for range 3 { // Each message fills a block.
		noise := make([]byte, 1<<20)
		rand.Read(noise)
		f.ask("counter", wrapperspb.Bytes(noise))
	}
	path, summary := finish()
	if got := f.replay(path); got != 2 || !summary.Full || summary.Error != "" {
		t.Errorf("after the size limit: %d messages, %+v", got, summary)
	}
}

func TestMissingTurnsAreReported(t *testing.T) {
	f := start(t, nil)
	f.spawn("echo", function(func(ctx actors.Context, msg actors.Message) { ctx.Reply(msg) }).spec())
	finish := f.record(unlimited)
	f.ask("echo", hello)
	f.interrupt()
	if _, summary := finish(); summary.Dropped != 1 || !strings.Contains(summary.ImageError, "observer.function") {
		t.Errorf("%+v", summary)
	}
}
