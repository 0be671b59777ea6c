package cluster_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// simulate runs a cluster with all checkers and returns its recording.
func simulate(t *testing.T, options cluster.Options) (recording []byte, err error) {
	t.Helper()
	var out bytes.Buffer
	writer, err := trace.NewWriter(&out, trace.Options{Recording: "test", Started: simulation.DefaultStart})
	if err != nil {
		t.Fatal(err)
	}
	options.Recorders = []actors.Recorder{checks.New(), writer}
	c, err := cluster.New(options)
	if err != nil {
		t.Fatal(err)
	}
	err = c.Run(t.Context(), nil)
	if closeErr := writer.Close(); closeErr != nil {
		t.Fatal(closeErr)
	}
	return out.Bytes(), err
}

// content returns a checksum of the records, which doesn't depend on whether messages are stored as references.
func content(t *testing.T, recording []byte) []byte {
	t.Helper()
	reader, err := trace.NewReader("recording", bytes.NewReader(recording))
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.New()
	for {
		record, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return sum.Sum(nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		data, err := proto.MarshalOptions{Deterministic: true}.Marshal(record)
		if err != nil {
			t.Fatal(err)
		}
		sum.Write(data)
	}
}

// small returns the options of a cluster in which all kinds of faults are possible and frequent.
func small(seed uint64) cluster.Options {
	return cluster.Options{
		Seed: seed, Masters: 3, Agents: 6, Frameworks: 4, Storm: 10 * time.Minute, Calm: cluster.DefaultCalm,
		Pause: 3 * time.Second, Faults: cluster.AllFaults,
	}
}

// Masters with a built-in quorum keep their guarantees despite failures of processes, network and disks.
func TestBuiltInQuorum(t *testing.T) {
	hosttest.Slow(t, "simulation")
	for seed := range uint64(3) {
		options := small(seed)
		options.Quorum, options.Encode = true, true
		if _, err := simulate(t, options); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// Without faults, nothing is lost, and decoded messages equal the original ones.
func TestNoFaults(t *testing.T) {
	options := small(1)
	options.Faults, options.Encode = 0, true
	if _, err := simulate(t, options); err != nil {
		t.Fatal(err)
	}
}

func TestSameSeedSameTrace(t *testing.T) {
	first, err := simulate(t, small(2))
	if err != nil {
		t.Fatal(err)
	}
	second, err := simulate(t, small(2))
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(first, second) {
		t.Error("two recordings with the same seed differ")
	}
	// Encoding messages in transit doesn't change the behavior, unless an actor modifies a message that was already
	// sent.
	options := small(2)
	options.Encode = true
	third, err := simulate(t, options)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(content(t, first), content(t, third)) {
		t.Error("the run differs with encoded messages")
	}
}

func TestEveryTypeOfFaultOccurs(t *testing.T) {
	hosttest.Slow(t, "simulation")
	for _, sort := range strings.Split("delay,loss,duplicate,reorder,partition,oneway,crash,freeze,clock,slowdisk,torndisk,executor,framework,master,operators,outage,panic", ",") {
		t.Run(sort, func(t *testing.T) {
			options := small(3)
			var err error
			if options.Faults, err = cluster.ParseFaults(sort); err != nil {
				t.Fatal(err)
			}
			if options.Faults.String() != sort {
				t.Errorf("%s is %s", sort, options.Faults)
			}
			c, err := cluster.New(options)
			if err != nil {
				t.Fatal(err)
			}
			if err := c.Run(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
			if counts := c.Faults(); len(counts) != 1 || counts[0].N < 50 {
				t.Errorf("received in ten minutes: %v", counts)
			}
		})
	}
}

func TestInvalidOptions(t *testing.T) {
	for reason, change := range map[string]func(*cluster.Options){
		"0 masters: expected 1 to 9":                 func(o *cluster.Options) { o.Masters = 0 },
		"agents: expected 0 to 100000":               func(o *cluster.Options) { o.Agents = 1_000_000 },
		"require at least one agent for their tasks": func(o *cluster.Options) { o.Agents = 0 },
		"more than 0, and at most ten years":         func(o *cluster.Options) { o.Storm = 0 },
		"must not be negative":                       func(o *cluster.Options) { o.Calm = -1 },
	} {
		options := small(1)
		change(&options)
		if _, err := cluster.New(options); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("got %v, want %q", err, reason)
		}
	}
	nobody := small(1)
	nobody.Frameworks = 0
	c, err := cluster.New(nobody) // the caller can still add frameworks
	if err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{nobody.Validate(), c.Run(t.Context(), nil)} {
		if err == nil || !strings.Contains(err.Error(), "they require a framework") {
			t.Errorf("got %v", err)
		}
	}
	if _, err := cluster.ParseFaults("crash,lightning"); err == nil || !strings.Contains(err.Error(), `"lightning"`) {
		t.Errorf("got %v", err)
	}
}

func TestRunIsCanceledByContext(t *testing.T) {
	c, err := cluster.New(small(1))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	err = c.Run(ctx, func(p cluster.Progress) {
		if p.Elapsed == time.Minute {
			cancel()
		}
	})
	if !errors.Is(err, context.Canceled) || c.World.Elapsed() != time.Minute {
		t.Errorf("after %v: %v", c.World.Elapsed(), err)
	}
}
