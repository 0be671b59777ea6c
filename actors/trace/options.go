package trace

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	tracepb "github.com/troupe-project/troupe/messages/trace"
	"github.com/troupe-project/troupe/messages/version"
)

// Options configure a recording.
type Options struct {
	// Dir is the directory of a Recorder, which is created if necessary. Each node needs its own directory.
	Dir string
	// MaxSize limits the total size of all recordings in Dir, in bytes. The default is DefaultMaxSize, and the minimum
	// is MinMaxSize.
	MaxSize int64
	// QueueSize limits the estimated size of data waiting to be encoded, in bytes. The default is DefaultQueueSize.
	QueueSize int64

	// Contents of the header. Node is the host:port of the node. Secrets in flags are masked.
	Build, Node string
	Flags       map[string]string
	// Recording is the name of the recording, and Started its start time. By default, the name is generated and the
	// time is now.
	Recording string
	Started   time.Time

	// Image returns the encoded state of an actor, with messages replaced by mask, or an error if this is currently not
	// possible. Use image.EncodeMasked. Without this function, a recording ends with its first file, and actors are not
	// recorded after a gap.
	Image func(actor actors.Actor, mask func(actors.Message) actors.Message) ([]byte, error)
	// Count increments a counter of the node; it can be nil.
	Count func(name string, n int64)
	Log   zerolog.Logger
}

const (
	DefaultMaxSize   = 1 << 30
	MinMaxSize       = 4 << 20
	DefaultQueueSize = 64 << 20
)

// complete sets default values.
func (o *Options) complete() {
	o.MaxSize = cmp.Or(o.MaxSize, DefaultMaxSize)
	o.QueueSize = cmp.Or(o.QueueSize, DefaultQueueSize)
	if o.Started.IsZero() {
		o.Started = time.Now()
	}
	if o.Recording == "" {
		var chance [4]byte
		rand.Read(chance[:]) // according to its documentation, it never fails
		// File names begin with this time, so they sort chronologically.
		o.Recording = o.Started.UTC().Format(startedLayout+"-") + hex.EncodeToString(chance[:])
	}
	if o.Count == nil {
		o.Count = func(string, int64) {}
	}
}

// header returns the header for a file of the recording.
func (o *Options) header(file uint64, mask *mask) *tracepb.Header {
	return &tracepb.Header{
		Build: o.Build, Node: o.Node, Flags: mask.flags(o.Flags), Version: version.Number,
		StartedNanos: o.Started.UnixNano(), File: file, Recording: o.Recording,
	}
}

// MadeBy returns the version of Troupe that made a recording, such as "0.5.0". It is empty for a handwritten one.
func MadeBy(header *tracepb.Header) string {
	if header.GetVersion() == "" && header.GetRecording() != "" {
		return "0.4.0 or earlier"
	}
	return header.GetVersion()
}
