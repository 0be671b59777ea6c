package codec

import (
	"bytes"
	"encoding/binary"
	"strconv"
	"sync/atomic"
	"time"
	"unsafe"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/offers"
)

// A batch of offers is sent to frameworks as the corresponding event, with the same encoding. The encoded parts of
// offers are cached by agent and parcel, since large clusters repeat the same offers.

// SentAs returns the message type that other nodes receive for m.
func SentAs(m proto.Message) proto.Message {
	if _, isBatch := m.(*offers.Batch); isBatch {
		return (*schedulerv1.Event)(nil)
	}
	return m
}

// keptOffer is the encoded part of an agent's offer after the IDs of offer and framework, shared by all streams and
// connections of the process. It refers to the source objects, which prevents their addresses from being reused.
type keptOffer struct {
	agent   *local.OfferedAgent
	parcel  *local.RoleResources
	inJSON  bool
	encoded []byte
}

const (
	keptBits = 17
	// keptLimit is the maximum length of a cached encoding, which limits the total size.
	keptLimit = 4 << 10
	// keptLifetime is the interval at which the cache is cleared. Each task changes the offer of its agent, so the cache would
	// otherwise fill with outdated offers, even in a small cluster.
	keptLifetime = time.Minute
)

// keptOffers has one entry per hash value. In case of a collision, the newer offer replaces the older one.
var keptOffers [1 << keptBits]atomic.Pointer[keptOffer]

// keptSince is the time at which keptOffers was last cleared; nil if it never was.
var keptSince atomic.Pointer[time.Time]

// expireOffers clears the cache if keptLifetime has passed.
func expireOffers() {
	since := keptSince.Load()
	if since != nil && time.Since(*since) < keptLifetime || !keptSince.CompareAndSwap(since, new(time.Now())) {
		return
	}
	for i := range keptOffers {
		if keptOffers[i].Load() != nil { // Pages that were never written need no memory.
			keptOffers[i].Store(nil)
		}
	}
}

// encodedOffer returns the encoded part of an offer after the IDs of offer and framework.
func encodedOffer(batch *offers.Batch, agents offers.Directory, place int, inJSON bool) []byte {
	agent, parcel := agents.At(batch.Agents[place]), offers.Parcel(batch, place)
	for _, there := range batch.Executors {
		if int(there.Place) == place {
			return encodeOffer(agent, parcel, there.ExecutorIds, inJSON)
		}
	}
	// Fibonacci hashing. Most addresses are multiples of 8.
	hash := uint64(uintptr(unsafe.Pointer(agent)))>>3 + uint64(uintptr(unsafe.Pointer(parcel)))>>1
	if inJSON {
		hash++
	}
	there := &keptOffers[hash*0x9e3779b97f4a7c15>>(64-keptBits)]
	if kept := there.Load(); kept != nil && kept.agent == agent && kept.parcel == parcel && kept.inJSON == inJSON {
		return kept.encoded
	}
	encoded := encodeOffer(agent, parcel, nil, inJSON)
	if len(encoded) <= keptLimit {
		expireOffers()
		there.Store(&keptOffer{agent, parcel, inJSON, encoded})
	}
	return encoded
}

// The beginning of an encoded offer with empty IDs.
const (
	emptyIDs     = "\x0a\x02\x0a\x00\x12\x02\x0a\x00"
	emptyIDsJSON = `{"id":{"value":""},"framework_id":{"value":""}`
)

func encodeOffer(agent *local.OfferedAgent, parcel *local.RoleResources, executors []*mesos.ExecutorID, inJSON bool) []byte {
	offer := &mesos.Offer{
		Id: &mesos.OfferID{Value: new("")}, FrameworkId: &mesos.FrameworkID{Value: new("")},
		AgentId: agent.AgentId, Hostname: agent.Hostname, Url: agent.Url, Domain: agent.Domain,
		Resources: parcel.GetResources(), Attributes: agent.Attributes, ExecutorIds: executors,
		Unavailability: agent.Unavailability, AllocationInfo: parcel.GetAllocationInfo(),
	}
	if inJSON {
		return bytes.Clone(AppendJSON(nil, offer)[len(emptyIDsJSON):]) // without spare capacity
	}
	encoded, err := MarshalSent(offer)
	if err != nil {
		return nil // impossible: the agent's data was decoded and contains all required fields
	}
	return encoded[len(emptyIDs):]
}

// appendOffers encodes the event in protobuf's binary format. All tags here have one byte.
func appendOffers(dst []byte, batch *offers.Batch) ([]byte, error) {
	framework, err := stock.Marshal(batch.FrameworkId)
	if err != nil {
		return dst, err
	}
	framework = protowire.AppendBytes([]byte{offerFrameworkId}, framework)
	dst = protowire.AppendVarint(append(dst, eventType), uint64(schedulerv1.Event_OFFERS))
	dst = append(dst, eventOffers)
	// The length is only known at the end. Reserve the probable number of bytes, since moving the event could mean
	// moving megabytes.
	at := len(dst)
	var room [binary.MaxVarintLen64]byte
	left := 1
	agents := offers.Agents(batch)
	id := append(make([]byte, 0, 64), batch.IdPrefix...)
	for i := range batch.Agents {
		id = strconv.AppendUint(id[:len(batch.IdPrefix)], batch.First+uint64(i), 10)
		rest := encodedOffer(batch, agents, i, false)
		value := 1 + protowire.SizeBytes(len(id))
		size := 1 + protowire.SizeBytes(value) + len(framework) + len(rest)
		if i == 0 {
			left = protowire.SizeVarint(uint64(len(batch.Agents) * (1 + protowire.SizeBytes(size))))
			dst = append(dst, room[:left]...)
		}
		dst = protowire.AppendVarint(append(dst, eventOffersOffers), uint64(size))
		dst = protowire.AppendVarint(append(dst, offerId), uint64(value))
		dst = protowire.AppendBytes(append(dst, offerIDValue), id)
		dst = append(append(dst, framework...), rest...)
	}
	return closeLength(dst, at, left), nil
}

// closeLength writes the length of the following data into the reserved space.
func closeLength(dst []byte, at, left int) []byte {
	length := len(dst) - at - left
	digits := protowire.AppendVarint(nil, uint64(length))
	if more := len(digits) - left; more > 0 {
		dst = append(dst, digits[:more]...) // any data of the same length
	}
	copy(dst[at+len(digits):], dst[at+left:at+left+length])
	copy(dst[at:], digits)
	return dst[:at+len(digits)+length]
}

// appendOffersJSON encodes the event in JSON.
func appendOffersJSON(dst []byte, batch *offers.Batch) []byte {
	framework := AppendJSON([]byte(`"},"framework_id":`), batch.FrameworkId)
	prefix := AppendText([]byte(`{"id":{"value":`), batch.IdPrefix)
	prefix = prefix[:len(prefix)-1]
	dst = append(dst, offersPrefix...)
	agents := offers.Agents(batch)
	for i := range batch.Agents {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = strconv.AppendUint(append(dst, prefix...), batch.First+uint64(i), 10)
		dst = append(append(dst, framework...), encodedOffer(batch, agents, i, true)...)
	}
	return append(dst, offersSuffix...)
}

// Tags of the fields of a DECLINE.
const (
	callFrameworkId, callType, callDecline  = 1<<3 | 2, 2 << 3, 5<<3 | 2
	callDeclineOfferIds, callDeclineFilters = 1<<3 | 2, 2<<3 | 2
)

// UnmarshalCall decodes a call to a master. A DECLINE of offers from one master, which can be thousands, is returned as
// *local.DeclineOffers, and all others as *schedulerv1.Call.
func UnmarshalCall(data []byte) (proto.Message, error) {
	if decline, ok := unmarshalDecline(data); ok {
		return decline, nil
	}
	call := &schedulerv1.Call{}
	return call, UnmarshalTaskMessage(data, call)
}

// unmarshalDecline only handles a regular DECLINE. For everything else, including errors, ok is false.
func unmarshalDecline(data []byte) (decline *local.DeclineOffers, ok bool) {
	var framework, body []byte
	declines := false
	for f := (wireField{}); len(data) > 0; {
		if f, data, ok = nextField(data); !ok {
			return nil, false
		}
		switch f.tag {
		case callFrameworkId:
			if framework != nil {
				return nil, false
			}
			framework = f.bytes
		case callType:
			if f.number != uint64(schedulerv1.Call_DECLINE) {
				return nil, false // this is the case for most calls
			}
			declines = true
		case callDecline:
			if body != nil {
				return nil, false
			}
			body = f.bytes
		default:
			return nil, false
		}
	}
	decline = &local.DeclineOffers{FrameworkId: &mesos.FrameworkID{}}
	return decline, declines && proto.Unmarshal(framework, decline.FrameworkId) == nil && readDecline(body, decline)
}

func readDecline(data []byte, decline *local.DeclineOffers) (ok bool) {
	for f := (wireField{}); len(data) > 0; {
		if f, data, ok = nextField(data); !ok {
			return false
		}
		switch f.tag {
		case callDeclineOfferIds:
			id, rest, ok := consumeBytes(f.bytes, offerIDValue)
			if !ok || len(rest) > 0 || !offers.AddDeclined(decline, id) {
				return false
			}
		case callDeclineFilters:
			filters := &mesos.Filters{}
			if decline.Filters != nil || proto.Unmarshal(f.bytes, filters) != nil {
				return false
			}
			decline.Filters = filters
		default:
			return false
		}
	}
	return len(decline.Firsts) > 0
}
