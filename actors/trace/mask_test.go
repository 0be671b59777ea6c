package trace

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

const hidden = "hunter2-hunter2"

// secretCommand returns a command with all kinds of secrets that a task can contain.
func secretCommand() *mesos.CommandInfo {
	value := &mesos.Secret{Type: mesos.Secret_VALUE.Enum(), Value: &mesos.Secret_Value{Data: []byte(hidden)}}
	reference := &mesos.Secret{Type: mesos.Secret_REFERENCE.Enum(), Reference: &mesos.Secret_Reference{Name: proto.String("shop/db"), Key: proto.String("user")}}
	secret := mesos.Environment_Variable_SECRET.Enum()
	return &mesos.CommandInfo{Environment: &mesos.Environment{Variables: []*mesos.Environment_Variable{
		{Name: proto.String("PLAIN"), Value: proto.String("seen")},
		{Name: proto.String("MARKED"), Type: secret, Value: proto.String(hidden)},
		{Name: proto.String("VALUE"), Type: secret, Secret: value},
		{Name: proto.String("REFERENCE"), Type: secret, Secret: reference},
	}}}
}

func accept() *schedulerv1.Call {
	return &schedulerv1.Call{Type: schedulerv1.Call_ACCEPT.Enum(), Accept: &schedulerv1.Call_Accept{Operations: []*mesos.Offer_Operation{{
		Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{{
			Name: proto.String("task"), Command: secretCommand(),
			Container: &mesos.ContainerInfo{Volumes: []*mesos.Volume{{Source: &mesos.Volume_Source{CsiVolume: &mesos.Volume_Source_CSIVolume{
				StaticProvisioning: &mesos.Volume_Source_CSIVolume_StaticProvisioning{
					NodeStageSecrets: map[string]*mesos.Secret{"a": {Value: &mesos.Secret_Value{Data: []byte(hidden)}}},
				},
			}}}}},
		}}},
	}}}}
}

// Files contain no secrets. Equal secrets have equal replacements, and the original message doesn't change.
func TestSecretsAreMasked(t *testing.T) {
	call, credential := accept(), &mesos.Credential{Principal: proto.String("me"), Secret: proto.String(hidden)}
	var out bytes.Buffer
	w, err := NewWriter(&out, Options{Recording: "r", Flags: map[string]string{"credentials": hidden, "ip": "10.0.0.1"}})
	if err != nil {
		t.Fatal(err)
	}
	tape := w.Record(actors.Life{Self: worker, Config: credential})
	tape.Received(worker, 0, time.Unix(0, 0), call)
	tape.Sent(worker, credential)
	tape.Sent(worker, secretCommand())
	tape.TurnEnded("")
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if !proto.Equal(call, accept()) {
		t.Error("recording changed the message")
	}
	masked := w.encoder.composer.mask.text(hidden)
	r, err := NewReader("r", &out)
	if err != nil {
		t.Fatal(err)
	}
	if flags := r.Header().GetFlags(); flags["credentials"] != masked[:digestLength] || flags["ip"] != "10.0.0.1" {
		t.Errorf("flags: %v", flags)
	}
	all := ""
	for {
		record, err := r.Next()
		if err != nil {
			break
		}
		for _, payload := range [][]byte{record.GetLifeBegun().GetConfig().GetContent(), record.GetTurn().GetMessage().GetContent()} {
			all += string(payload)
		}
		for _, effect := range record.GetTurn().GetEffects() {
			all += string(effect.GetSent().GetMessage().GetContent())
		}
	}
	if strings.Contains(all, hidden) || strings.Count(all, masked) != 7 || !strings.Contains(all, "seen") || !strings.Contains(all, "shop/db") {
		t.Errorf("%d masks in\n%q", strings.Count(all, masked), all)
	}
}

// A replacement has the properties by which actors may decide.
func TestMaskKeepsLengthAndNullBytes(t *testing.T) {
	m, seen := newMask([]byte("key")), map[string]bool{}
	for _, length := range []int{2, 3, digestLength - 1, digestLength, digestLength + 1, 100_000} {
		for _, start := range []string{"ro", "rw", "\x00a"} {
			secret := start + strings.Repeat("x", length-2)
			got := m.text(secret)
			if got == secret || len(got) != length || strings.Contains(got, "\x00") != (start[0] == 0) || got != m.text(secret) || seen[got] {
				t.Errorf("%.20q with %d bytes is replaced by %.20q with %d bytes", secret, length, got, len(got))
			}
			seen[got] = true
		}
	}
}

// A replay accepts the secrets that an actor creates, also in recordings of version 0.2.0, but no other values.
func TestAdoptMasks(t *testing.T) {
	volume := func(name, value, flag string) *mesos.Volume_Source {
		mount := &mesos.Volume_Source_CSIVolume_VolumeCapability_MountVolume{MountFlags: []string{flag}}
		return &mesos.Volume_Source{
			Secret: &mesos.Secret{Reference: &mesos.Secret_Reference{Name: &name}, Value: &mesos.Secret_Value{Data: []byte(value)}},
			CsiVolume: &mesos.Volume_Source_CSIVolume{StaticProvisioning: &mesos.Volume_Source_CSIVolume_StaticProvisioning{
				VolumeCapability: &mesos.Volume_Source_CSIVolume_VolumeCapability{AccessType: &mesos.Volume_Source_CSIVolume_VolumeCapability_Mount{Mount: mount}},
			}},
		}
	}
	m := newMask(nil)
	recorded := m.apply(volume("shop/db", hidden, "ro"))
	for name, test := range map[string]struct {
		replayed, recorded actors.Message
		same               bool
	}{
		"created":           {volume("shop/db", hidden, "ro"), recorded, true},
		"another name":      {volume("shop/dc", hidden, "ro"), recorded, false},
		"another length":    {volume("shop/db", hidden+"x", "ro"), recorded, false},
		"another passed on": {volume("shop/db", m.text(strings.ToUpper(hidden)), "ro"), recorded, false},
	} {
		if same := proto.Equal(AdoptMasks(test.replayed, test.recorded), test.recorded); same != test.same {
			t.Errorf("%s: equal is %v, want %v", name, same, test.same)
		}
	}
}

// Masked messages are not masked again, so they are unchanged when a replay sends them.
func TestMaskedTextIsUnchanged(t *testing.T) {
	once := Marshal(accept())
	msg, err := Unmarshal(once)
	if err != nil {
		t.Fatal(err)
	}
	if again := Marshal(msg); !proto.Equal(once, again) || strings.Contains(string(again.GetContent()), hidden) {
		t.Errorf("masked once\n%q, twice\n%q", once.GetContent(), again.GetContent())
	}
	if a, b := newMask(nil), newMask(nil); a.text(hidden) == b.text(hidden) {
		t.Error("two recordings have the same mask for a secret")
	}
	if len(secretFields((&mesos.Attribute{}).ProtoReflect().Descriptor())) > 0 || len(secretFields((&mesos.TaskInfo{}).ProtoReflect().Descriptor())) == 0 {
		t.Error("want masks for tasks and none for attributes")
	}
}

// The same turns result in the same bytes.
func TestWriterIsDeterministic(t *testing.T) {
	record := func() []byte {
		var out bytes.Buffer
		w, err := NewWriter(&out, Options{Recording: "r", Started: time.Unix(1, 0)})
		if err != nil {
			t.Fatal(err)
		}
		tape := w.Record(life("worker"))
		for n := range 100 {
			msg := accept()
			tape.Received(worker, actors.Timer(n), time.Unix(int64(n), 0), msg)
			tape.Sent(worker, msg)
			tape.TimerSet(1, time.Second, msg)
			tape.TimerCancelled(0)
			tape.ChildSpawned(worker, "kind", nil)
			tape.Watched(worker)
			tape.Unwatched(worker)
			tape.Stopped(worker)
			tape.IDDrawn("id")
			tape.Counted("counter", -1)
			tape.TurnEnded("panicked")
		}
		tape.Ended()
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		return out.Bytes()
	}
	if !bytes.Equal(record(), record()) {
		t.Error("two recordings of the same turns differ")
	}
}
