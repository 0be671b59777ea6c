package registrar

import (
	"cmp"
	"encoding/json"
	"os"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
)

// Each sample has entries that a master of that version stored. The .txtpb file next to it has their meaning.
func TestStoredEntries(t *testing.T) {
	for _, sample := range []string{"testdata/0.3.0", "testdata/0.3.0-drain", "testdata/0.4.0"} {
		entries, want := map[string][]byte{}, &local.Registry{}
		stored, storedErr := os.ReadFile(sample + ".json")
		text, textErr := os.ReadFile(sample + ".txtpb")
		if err := cmp.Or(storedErr, textErr, json.Unmarshal(stored, &entries), prototext.Unmarshal(text, want)); err != nil {
			t.Fatal(err)
		}
		if got, err := decodeRegistry(entries); err != nil || !proto.Equal(got, want) {
			t.Errorf("%s: got %v, %v, want %v", sample, got, err, want)
		}
	}
}
