package codec

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// reconciling returns the largest realistic call.
func reconciling(tasks int) *schedulerv1.Call {
	reconcile := &schedulerv1.Call_Reconcile{}
	for i := range tasks {
		reconcile.Tasks = append(reconcile.Tasks, &schedulerv1.Call_Reconcile_Task{
			TaskId:  &mesos.TaskID{Value: proto.String(fmt.Sprintf("task-%d.of.some.service", i))},
			AgentId: &mesos.AgentID{Value: proto.String(fmt.Sprintf("%s-S%d", clusterID, i%10000))},
		})
	}
	return &schedulerv1.Call{Type: schedulerv1.Call_RECONCILE.Enum(), Reconcile: reconcile}
}

func returning(tasks int) *wire.ReregisterAgent {
	m := reported("S1")
	for i := range tasks {
		m.Tasks = append(m.Tasks, exampleTask(i))
	}
	return m
}

func wireOf(m proto.Message) []byte {
	encoded, err := proto.Marshal(m)
	if err != nil {
		panic(err)
	}
	return encoded
}

// listed returns a call whose field with that JSON path contains n equal elements.
func listed(path, element string, n int) []byte {
	begin, end, _ := strings.Cut(path, "*")
	return []byte(begin + strings.TrimSuffix(strings.Repeat(element+",", n), ",") + end)
}

// inside puts the content into nested fields with these numbers.
func inside(content []byte, numbers ...protowire.Number) []byte {
	for _, number := range numbers {
		content = protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), content)
	}
	return content
}

// TestWeight compares the estimates with the actual memory usage. They can be higher, but must not cause valid messages
// to be rejected.
func TestWeight(t *testing.T) {
	hosttest.Long(t)
	const n = 50_000
	for name, test := range map[string]struct {
		data []byte
		into proto.Message
	}{
		"reconcile":           {wireOf(reconciling(n)), &schedulerv1.Call{}},
		"reconcile in JSON":   {AppendJSON(nil, reconciling(n)), &schedulerv1.Call{}},
		"agent":               {wireOf(returning(n / 10)), &wire.ReregisterAgent{}},
		"operations":          {inside(bytes.Repeat([]byte{2<<3 | 2, 0}, n), 4), &schedulerv1.Call{}},
		"operations in JSON":  {listed(`{"accept":{"operations":[*]}}`, `{}`, n), &schedulerv1.Call{}},
		"tasks in JSON":       {listed(`{"accept":{"operations":{"launch":{"task_infos":[*]}}}}`, `{}`, n), &schedulerv1.Call{}},
		"empty texts":         {inside(bytes.Repeat([]byte{2<<3 | 2, 0}, n), 3), &schedulerv1.Call{}},
		"empty texts in JSON": {listed(`{"subscribe":{"suppressed_roles":[*]}}`, `""`, n), &schedulerv1.Call{}},
		"packed numbers":      {inside(bytes.Repeat([]byte{1}, n), 4), &mesos.HealthCheck_HTTPCheckInfo{}},
		"one long text":       {inside(make([]byte, 10*n), 3, 10), &schedulerv1.Call{}},
		"one long in JSON":    {[]byte(`{"message":{"data":"` + strings.Repeat("AAAA", 10*n) + `"}}`), &schedulerv1.Call{}},
	} {
		t.Run(name, func(t *testing.T) {
			inJSON := test.data[0] == '{'
			before := liveHeap()
			if inJSON {
				UnmarshalJSON(test.data, test.into) // required fields are checked at the end
			} else if err := (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(test.data, test.into); err != nil {
				t.Fatal(err)
			}
			taken := liveHeap() - before
			weight := weighWire(test.data, test.into.ProtoReflect().Descriptor())
			if inJSON {
				weight = weighJSON(test.data)
			}
			if weight < taken*9/10 || weight > 4*taken {
				t.Errorf("%d bytes weigh %d and take %d", len(test.data), weight, taken)
			}
		})
	}
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // Pools keep their contents for one collection, such as that of the regular expression in -run.
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// TestTooHeavy checks that unrealistic messages are rejected, and the largest realistic ones are not.
func TestTooHeavy(t *testing.T) {
	hosttest.Long(t)
	const many = 2_000_000 // in 6 MB, a fifth of the permitted length
	for name, test := range map[string]struct {
		data []byte
		into proto.Message
		want error
	}{
		"operations":         {inside(bytes.Repeat([]byte{2<<3 | 2, 0}, many), 4), &schedulerv1.Call{}, ErrTooHeavy},
		"operations in JSON": {listed(`{"accept":{"operations":[*]}}`, `{}`, many), nil, ErrTooHeavy},
		"texts in JSON":      {listed(`{"subscribe":{"suppressed_roles":[*]}}`, `""`, 5*many), nil, ErrTooHeavy},
		"reconcile":          {wireOf(reconciling(200_000)), &schedulerv1.Call{}, nil},
		"reconcile in JSON":  {AppendJSON(nil, reconciling(200_000)), nil, nil},
		"agent":              {wireOf(returning(20_000)), &wire.ReregisterAgent{}, nil},
		"short":              {[]byte(`{}`), nil, nil},
	} {
		decoded, err := false, error(nil)
		decode := func() error { decoded = true; return nil }
		if test.into == nil {
			err = JSONInRoom(test.data, decode)
		} else {
			err = WireInRoom(test.data, test.into, decode)
		}
		if err != test.want || decoded != (err == nil) {
			t.Errorf("%s of %d bytes: got %v, decoded is %v", name, len(test.data), err, decoded)
		}
	}
}

// TestWeightOfNestedMessages checks that deep nesting doesn't cause a stack overflow. Parts that exceed the maximum
// depth of decoders don't count.
func TestWeightOfNestedMessages(t *testing.T) {
	weightOfParents := func(generations int) int64 {
		id := []byte{}
		for range generations {
			id = inside(id, 2) // the parent
		}
		return weighWire(id, (&mesos.ContainerID{}).ProtoReflect().Descriptor()) - int64(len(id))
	}
	deepest := weightOfParents(protowire.DefaultRecursionLimit)
	if weightOfParents(2*protowire.DefaultRecursionLimit) != deepest || weightOfParents(protowire.DefaultRecursionLimit/2) >= deepest {
		t.Errorf("a message as deep as decoders go weighs %d, half as deep %d, twice as deep %d", deepest,
			weightOfParents(protowire.DefaultRecursionLimit/2), weightOfParents(2*protowire.DefaultRecursionLimit))
	}
}

// TestRoomIsShared checks that messages which together exceed the limit are decoded one after the other, and release
// all memory.
func TestRoomIsShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun, ended atomic.Int32
		next := make(chan struct{})
		for range 5 {
			go func() {
				inRoom(room, func() int64 { return room / 2 }, func() error {
					begun.Add(1)
					<-next
					return nil
				})
				ended.Add(1)
			}()
		}
		for n := range int32(5) {
			synctest.Wait()
			if begun.Load() != min(n+2, 5) || ended.Load() != n {
				t.Errorf("%d have begun and %d ended, want two at a time", begun.Load(), ended.Load())
			}
			next <- struct{}{}
		}
		synctest.Wait()
		if !decoding.TryAcquire(room) {
			t.Fatal("room was not given back")
		}
		decoding.Release(room)
	})
}

// BenchmarkInRoom decodes the registration of an agent with a hundred tasks and a small call, with and without the
// check.
func BenchmarkInRoom(b *testing.B) {
	for name, test := range map[string]struct {
		data   []byte
		into   proto.Message
		decode func([]byte) error
	}{
		"agent": {wireOf(returning(100)), &wire.ReregisterAgent{}, func(data []byte) error {
			return UnmarshalReregistration(data, &wire.ReregisterAgent{})
		}},
		"call": {wireOf(reconciling(1)), &schedulerv1.Call{}, func(data []byte) error {
			return UnmarshalTaskMessage(data, &schedulerv1.Call{})
		}},
	} {
		b.Run(name+"/alone", func(b *testing.B) {
			for b.Loop() {
				test.decode(test.data)
			}
		})
		b.Run(name+"/in-room", func(b *testing.B) {
			for b.Loop() {
				WireInRoom(test.data, test.into, func() error { return test.decode(test.data) })
			}
		})
	}
}
