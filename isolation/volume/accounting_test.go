package volume_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"runtime"
	"strings"
	"testing"
)

func TestRestoreRespectsSize(t *testing.T) {
	file := func(content string) func(*tar.Writer) {
		return func(w *tar.Writer) {
			w.WriteHeader(&tar.Header{Name: "file", Mode: 0o600, Size: int64(len(content))})
			io.WriteString(w, content)
		}
	}
	entries := func(n int, header func(i int) *tar.Header) func(*tar.Writer) {
		return func(w *tar.Writer) {
			for i := range n {
				w.WriteHeader(header(i))
			}
		}
	}
	for name, test := range map[string]struct {
		write func(*tar.Writer)
		fits  bool
	}{
		"smaller file": {file(strings.Repeat("x", 1000<<10)), true},
		"holes":        {file(string(make([]byte, 4<<20))), true},
		"larger file":  {file(strings.Repeat("x", 1100<<10)), false},
		"directories":  {entries(300, func(i int) *tar.Header { return &tar.Header{Typeflag: tar.TypeDir, Name: fmt.Sprint(i), Mode: 0o700} }), false},
		"implicit directories": {entries(3, func(i int) *tar.Header {
			return &tar.Header{Name: fmt.Sprint(i, strings.Repeat("/a", 100))}
		}), false},
		"links": {entries(300, func(i int) *tar.Header {
			return &tar.Header{Typeflag: tar.TypeSymlink, Name: fmt.Sprint(i), Linkname: strings.Repeat("x", 4000)}
		}), false},
	} {
		var archive bytes.Buffer
		w := tar.NewWriter(&archive)
		test.write(w)
		must(t, w.Close())
		a := newAgent(t) // Its volumes have 1 MB.
		must(t, a.Restore(t.Context(), "a", bytes.NewReader(archive.Bytes())))
		a.EnforceSizes = true
		err := a.Restore(t.Context(), "b", &archive)
		if test.fits && err != nil || !test.fits && (!errors.Is(err, fs.ErrInvalid) || !strings.Contains(err.Error(), "size of 1 MB") || a.files("b") != nil) {
			t.Errorf("%s: got %v and the files %.100q", name, err, a.files("b"))
		}
	}
}

func liveMemory() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// The attributes of directories are set at the end of a restore.
func TestRestoreKeepsNoHeadersInMemory(t *testing.T) {
	reader, writer := io.Pipe()
	defer reader.Close()
	before, growth := liveMemory(), make(chan int64, 1)
	go func() {
		w, comment := tar.NewWriter(writer), strings.Repeat("x", 1000<<10)
		for i := range 40 {
			w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: fmt.Sprint(i), Mode: 0o700, PAXRecords: map[string]string{"comment": comment}})
		}
		growth <- liveMemory() - before
		writer.CloseWithError(w.Close())
	}()
	must(t, newAgent(t).Restore(t.Context(), "a", reader))
	if grown := <-growth; grown > 15<<20 {
		t.Errorf("the restore has kept %d MB", grown>>20)
	}
}
