package compose

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/document"
)

// withFile is a cluster that is only asked for the file in a volume.
type withFile struct {
	Cluster
	file StoredFile
}

func (w withFile) ReadFile(context.Context, string) (StoredFile, error) { return w.file, nil }

func TestEditedFile(t *testing.T) {
	digest := func(content string) string {
		sum, _ := Digest(strings.NewReader(content))
		return sum
	}
	filled := time.Now().Add(-time.Hour)
	before, after := filled.Add(-time.Minute), filled.Add(time.Minute)
	file := filepath.Join(t.TempDir(), "proxy.conf")
	if err := errors.Join(os.WriteFile(file, []byte("local"), 0o644), os.Chtimes(file, after, after)); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		source     string // the digest of the volume
		generation int
		stored     StoredFile
		want       string
	}{
		"only the service has changed it":  {digest("local"), 1, StoredFile{digest("written"), after}, ""},
		"only the project has changed it":  {digest("first"), 2, StoredFile{digest("first"), after}, "deployed"},
		"both have the same change":        {digest("first"), 1, StoredFile{digest("local"), after}, "deployed"},
		"both have changed it":             {digest("first"), 1, StoredFile{digest("written"), after}, "refused"},
		"earlier version, new checkout":    {"", 1, StoredFile{digest("local"), before}, ""},
		"earlier version, edited":          {"", 1, StoredFile{digest("first"), before}, "deployed"},
		"earlier version, written":         {"", 1, StoredFile{digest("written"), after}, "warning"},
		"earlier version, restored backup": {"", 2, StoredFile{digest("written"), before}, "warning"},
	} {
		const id = "/shop/proxy.conf"
		p := Project{documents: []document.Source{{}}, folders: map[string]string{id: file}}
		p.folderUses = map[string]folderUse{id: {root: file, written: true}}
		volume := Volume{ID: id, Generation: test.generation, Restored: true, CreatedAt: filled.Format(time.RFC3339)}
		volume.SourceDigest = test.source
		planned, err := p.checkFile(t.Context(), withFile{file: test.stored}, volume)
		got := ""
		switch {
		case planned != nil && planned[0].Loss != "":
			got = "refused"
		case planned != nil:
			got = "deployed"
		case p.Warnings != nil:
			got = "warning"
		}
		if got != test.want || err != nil {
			t.Errorf("%s: %q, error %v; want %q", name, got, err, test.want)
		}
	}
}
