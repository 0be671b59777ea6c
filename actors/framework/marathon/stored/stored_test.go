package stored_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/stored"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// store is a journal that applies each change at once.
type store map[string][]byte

func (s store) Keep(key string, value proto.Message) {
	s[key], _ = proto.MarshalOptions{Deterministic: true}.Marshal(value)
}

func (s store) Forget(key string) { delete(s, key) }

func (s store) state() *stored.State { return stored.NewState(local.SortedEntries(s)) }

func app(version, file string) *pb.App {
	return &pb.App{Version: &version, Container: &pb.Container{Volumes: []*pb.Volume{{HostPath: new("/srv")}, {Content: &file}}}}
}

// samples returns a record of each kind.
func samples() map[string]proto.Message {
	const first, second = "2027-01-01T00:00:00.000Z", "2027-01-02T00:00:00.000Z"
	pod := &pb.App{Version: new(first), Pod: &pb.Pod{Volumes: []*pb.PodVolume{{Content: new("listen 80")}, {Content: new("")}}}}
	return map[string]proto.Message{
		"marathon/app/shop/web": &pb.AppRecord{
			Id: new("/shop/web"), Running: new(second), Versions: []*pb.App{app(first, "listen 80"), app(second, "listen 81")},
			Authors: map[string]string{second: "ann"},
			Images:  []*pb.ImageRecord{{Configuration: new(first), Name: new("web"), Digest: new("sha256:1")}},
		},
		"marathon/app/shop/web-pod":  &pb.AppRecord{Id: new("/shop/web-pod"), Versions: []*pb.App{pod}},
		"marathon/app/shop/imported": &pb.AppRecord{Id: new("/shop/imported"), Versions: []*pb.App{app(second, "listen 80"), app(first, "")}},
		"marathon/project/shop":      &pb.ProjectRecord{Format: 1, Group: "/shop", Revisions: []*pb.Revision{{Number: 9}, {Number: 10}}},
		"marathon/deployment/1":      &pb.DeploymentRecord{Before: []*pb.App{app(first, "listen 80")}},
		"marathon/run/1":             &pb.RunRecord{Definition: app(first, "listen 80")},
		"marathon/lost/operation/1": &pb.Operation{Format: 1, Parts: []*pb.Part{{Targets: []*pb.Target{
			{Change: &pb.AppChange{App: app("", "listen 82")}, Definition: app(first, "listen 80")},
		}}}},
	}
}

func check(t *testing.T, s store, want map[string]proto.Message) {
	t.Helper()
	state := s.state()
	if got := state.Keys(""); !slices.Equal(got, slices.Sorted(maps.Keys(want))) {
		t.Fatalf("got the records %q, want %q", got, slices.Sorted(maps.Keys(want)))
	}
	for key, record := range want {
		got := record.ProtoReflect().New().Interface()
		if err := state.Read(key, got); err != nil || !proto.Equal(got, record) {
			t.Fatalf("%s: got %v, %v, want %v", key, got, err, record)
		}
	}
}

// writeAll returns the entries that a new Writer makes of records.
func writeAll(records map[string]proto.Message) store {
	s, w := store{}, stored.Writer{Splits: true}
	for key, record := range records {
		w.Keep(key, record)
	}
	w.Write(s)
	return s
}

func TestStoredFormat(t *testing.T) {
	var sample store
	text, err := os.ReadFile("testdata/2.json")
	if err != nil || json.Unmarshal(text, &sample) != nil {
		t.Fatalf("read the sample: %v", err)
	}
	check(t, sample, samples())
	if got := writeAll(samples()); !maps.EqualFunc(got, sample, bytes.Equal) {
		text, _ := json.MarshalIndent(got, "", "\t")
		t.Errorf("the format has changed to:\n%s", text)
	}
}

func TestMissingFileIsAnError(t *testing.T) {
	s := writeAll(samples())
	maps.DeleteFunc(s, func(key string, _ []byte) bool { return stored.RecordKey(key) == "" })
	if err := s.state().Read("marathon/run/1", &pb.RunRecord{}); err == nil || !strings.Contains(err.Error(), "is missing") {
		t.Errorf("got %v, want a missing file", err)
	}
}

// After any series of changes, restarts and steps of the migration, the store has the records, and finally nothing else.
func TestRandomChanges(t *testing.T) {
	for seed := range uint64(30) {
		dice := rand.New(rand.NewPCG(seed, 0))
		s, w, records := store{}, &stored.Writer{}, map[string]proto.Message{}
		for turn := range 100 {
			key := fmt.Sprint("marathon/app/", dice.IntN(3))
			record, _ := records[key].(*pb.AppRecord)
			switch action := dice.IntN(20); {
			case action == 0:
				delete(records, key)
				w.Forget(key)
			case action < 4:
				w = restart(t, s, records)
			case action < 8 && len(record.GetVersions()) > 0:
				at := dice.IntN(len(record.Versions))
				record.Versions = slices.Delete(record.Versions, at, at+1)
				w.Keep(key, record)
			default:
				if record == nil {
					record = &pb.AppRecord{}
				}
				file := strings.Repeat(fmt.Sprint(dice.IntN(8)), 1+dice.IntN(10)/9*300_000)
				record.Versions, records[key] = append(record.Versions, app(fmt.Sprintf("%03d", turn), file)), record
				w.Keep(key, record)
			}
			w.Splits = w.Splits || turn > 50
			w.Write(s)
			w.Migrate(s)
			check(t, s, records)
		}
		for w.Migrate(s) {
		}
		if want := writeAll(records); !maps.EqualFunc(s, want, bytes.Equal) {
			t.Fatalf("seed %d: got the entries %q, want %q", seed, slices.Sorted(maps.Keys(s)), slices.Sorted(maps.Keys(want)))
		}
	}
}

// restart replaces the records with those that a new Writer has loaded.
func restart(t *testing.T, s store, records map[string]proto.Message) *stored.Writer {
	w := &stored.Writer{}
	loader := w.Load(s.state())
	for _, key := range slices.Sorted(maps.Keys(records)) {
		records[key] = &pb.AppRecord{}
		if err := loader.Read(key, records[key]); err != nil {
			t.Fatal(err)
		}
	}
	loader.Finish(s)
	return w
}
