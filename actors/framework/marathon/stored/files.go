package stored

import (
	"crypto/sha256"
	"encoding/hex"

	"google.golang.org/protobuf/types/known/wrapperspb"
)

// fileTable counts the entries that name each file.
type fileTable struct {
	// byContent needs a tenth of the time of a digest to recognize a file.
	byContent map[string]*file
	// suspects are the files that may have no users at the end of this turn.
	suspects []*file
}

type file struct {
	content string
	digest  string // empty until the file is stored
	users   int
}

// get returns the file with a content, and adds it if necessary.
func (t *fileTable) get(content string) *file {
	f := t.byContent[content]
	if f == nil {
		if t.byContent == nil {
			t.byContent = map[string]*file{}
		}
		f = &file{content: content}
		t.byContent[content], t.suspects = f, append(t.suspects, f)
	}
	return f
}

func (t *fileTable) isStored(content string) bool {
	f := t.byContent[content]
	return f != nil && f.digest != ""
}

// use adds a user. It stores the file for the first one, and returns the number of bytes that this writes.
func (f *file) use(j Journal) int {
	if f.users++; f.digest != "" {
		return 0
	}
	sum := sha256.Sum256([]byte(f.content))
	f.digest = hex.EncodeToString(sum[:])
	j.Keep(filePrefix+f.digest, wrapperspb.String(f.content))
	return len(f.content)
}

func (t *fileTable) release(files []*file) {
	for _, f := range files {
		if f.users--; f.users == 0 {
			t.suspects = append(t.suspects, f)
		}
	}
}

// sweep deletes the files without users. It ends a turn, so a file that only moves to another entry isn't written again.
func (t *fileTable) sweep(j Journal) {
	for _, f := range t.suspects {
		if f.users > 0 {
			continue
		}
		if delete(t.byContent, f.content); f.digest != "" {
			j.Forget(filePrefix + f.digest)
		}
	}
	t.suspects = nil
}
