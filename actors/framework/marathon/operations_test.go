package marathon_test

import (
	"os"
	"strings"
	"testing"
	"time"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// describeOperation returns the apps and the state of each part.
func describeOperation(op *pb.Operation) string {
	var parts []string
	for _, part := range op.Parts {
		var words []string
		for _, t := range part.Targets {
			words = append(words, t.Id)
		}
		switch words = append(words, part.State.String()); {
		case part.Hold != nil:
			words = append(words, part.Hold.Kind.String())
		case part.Failure != nil:
			words = append(words, part.Failure.Kind.String())
		case part.Refusal != nil:
			words = append(words, part.Refusal.Message)
		}
		parts = append(parts, strings.Join(words, " "))
	}
	return "operation: " + strings.Join(parts, "; ")
}

// An operation in the format 1 continues: its deployment has ended, and the app that it removes afterward is already gone.
func TestStoredOperationContinues(t *testing.T) {
	stored, err := os.ReadFile("testdata/former/operation.binpb")
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, kept: map[string][]byte{"marathon/lost/operation/o": stored}}
	w.start(true)
	w.see(w.rt.Advance(time.Second))
	w.out.Reset()
	w.receive(client, &pb.FindOperations{Id: "o"})
	if got, want := w.out.String(), "operation: /shop/web SUCCEEDED; /shop/old SUCCEEDED\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
