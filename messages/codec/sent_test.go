package codec

import (
	"fmt"
	"sync"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

type failing interface {
	Helper()
	Fatalf(format string, args ...any)
}

// sentAgrees compares the encoders for sent messages with the general ones.
func sentAgrees(t failing, m proto.Message) {
	t.Helper()
	want, wantErr := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	for _, time := range []string{"first", "second"} {
		got, err := AppendSent([]byte("before"), m)
		switch {
		case (err == nil) != (wantErr == nil) || err != nil && err.Error() != wantErr.Error():
			t.Fatalf("the %s time: error %v; want %v", time, err, wantErr)
		case err == nil && string(got) != "before"+string(want):
			t.Fatalf("the %s time: %v is encoded as\n%x\nand by protobuf as\n%x", time, m, got, want)
		}
		if got, err := MarshalSent(m); (err == nil) != (wantErr == nil) || err == nil && string(got) != string(want) {
			t.Fatalf("the %s time: MarshalSent returns %x and %v; want %x and %v", time, got, err, want, wantErr)
		}
		if got, want := AppendSentJSON([]byte("before"), m), AppendJSON([]byte("before"), m); string(got) != string(want) {
			t.Fatalf("the %s time: %v prints\n%s\nwhat was not sent\n%s", time, m, got, want)
		}
	}
}

// Tests messages that are left to protobuf, and those that it rejects.
func TestAppendSentAgreesWithProtobuf(t *testing.T) {
	whole, unknown, incomplete, hollow := offered(1, "a"), offered(2, "b"), offered(3, "c"), offered(4, "d")
	unknown.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 1))
	incomplete.Hostname = nil
	hollow.Resources[1] = nil
	inner := offered(5, "e")
	inner.Resources[0].Scalar.Value = nil
	port := int32(-1)
	for name, m := range map[string]proto.Message{
		"no message":                (*schedulerv1.Event)(nil),
		"offers":                    offersEvent(whole, offered(6, "f")),
		"an unknown field":          offersEvent(unknown),
		"incomplete":                offersEvent(whole, incomplete),
		"incomplete inside":         offersEvent(inner),
		"a nil in a list":           offersEvent(hollow),
		"empty texts and bytes":     &mesos.TaskStatus{TaskId: &mesos.TaskID{Value: proto.String("")}, State: mesos.TaskState_TASK_LOST.Enum(), Uuid: []byte{}},
		"a negative number":         &mesos.Address{Port: &port},
		"text that is not UTF-8":    &mesos.TaskID{Value: proto.String("\xff")},
		"a list without an element": &mesos.Offer{Resources: []*mesos.Resource{}},
	} {
		t.Run(name, func(t *testing.T) { sentAgrees(t, m) })
	}
}

// Several streams encode the same offers concurrently.
func TestKeptOffers(t *testing.T) {
	batch := batchOf(100)
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			for range 100 {
				if _, err := AppendSent(nil, batch); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
}

// A thousand repeated offers from similar agents.
func BenchmarkAppendSent(b *testing.B) {
	var list []*mesos.Offer
	alike := offered(0, "").Resources
	for i := range 1000 {
		o := offered(i, fmt.Sprint("host-", i))
		o.Resources = alike
		list = append(list, o)
	}
	event := offersEvent(list...)
	var buffer []byte
	for name, encode := range map[string]func(){
		"sent":     func() { buffer, _ = AppendSent(buffer[:0], event) },
		"protobuf": func() { buffer, _ = proto.MarshalOptions{}.MarshalAppend(buffer[:0], event) },
		"JSON":     func() { buffer = AppendJSON(buffer[:0], event) },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				encode()
			}
			b.ReportMetric(float64(b.N)*1000/b.Elapsed().Seconds(), "offers/s")
		})
	}
}
