package volumes_test

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

// Copy and Equal must know every field of a record, also those that are added later.
func TestCopyAndEqualCoverAllFields(t *testing.T) {
	values := map[protoreflect.Kind]any{
		protoreflect.StringKind: "x", protoreflect.BoolKind: true, protoreflect.EnumKind: protoreflect.EnumNumber(1),
		protoreflect.Int32Kind: int32(1), protoreflect.Int64Kind: int64(1), protoreflect.Uint64Kind: uint64(1),
	}
	r := &wire.DiskRecord{}
	var fill func(protoreflect.Message)
	fill = func(m protoreflect.Message) {
		for i := range m.Descriptor().Fields().Len() {
			field, before := m.Descriptor().Fields().Get(i), proto.CloneOf(r)
			var element protoreflect.Message
			if field.IsList() {
				element = m.Mutable(field).List().AppendMutable().Message()
			} else {
				m.Set(field, protoreflect.ValueOf(values[field.Kind()]))
			}
			if volumes.Equal(r, before) || !volumes.Equal(r, proto.CloneOf(r)) {
				t.Errorf("Equal doesn't compare %s", field.FullName())
			}
			if !proto.Equal(volumes.Copy(r), r) {
				t.Errorf("Copy omits %s", field.FullName())
			}
			if element != nil {
				fill(element)
			}
		}
	}
	fill(r.ProtoReflect())
}

// A launch can arrive after the disk was exchanged. The other copy may have the higher counter.
func TestMountNeedsTheCopyThatWasSeen(t *testing.T) {
	count := func(r *wire.DiskRecord, period string, times int) *wire.DiskRecord {
		for range times {
			r = volumes.Count(r, period, time.Time{})
		}
		return r
	}
	common := count(&wire.DiskRecord{Id: "a", Decision: 2}, "first", 2)
	rejected, chosen := count(common, "first", 20), volumes.Copy(common)
	chosen.Decision = 3
	written := count(chosen, "second", 3)
	for name, test := range map[string]struct {
		seen, disk *wire.DiskRecord
		accepted   bool
	}{
		"same":                     {written, written, true},
		"later":                    {written, count(written, "third", 1), true},
		"older":                    {written, chosen, false},
		"written separately":       {count(common, "second", 3), rejected, false},
		"rejected by the decision": {chosen, rejected, false},
	} {
		mount := namedvolume.Mount{Counter: test.seen.Counter, Period: volumes.LastPeriod(test.seen), Decision: test.seen.Decision}
		mount, _ = namedvolume.MountOf(mount.At("data", false))
		if why := volumes.RefusalOfMount(&wire.FoundVolume{Record: test.disk}, "", mount); (why == "") != test.accepted {
			t.Errorf("%s: got %q", name, why)
		}
	}
}
