package tasks

import (
	"io"
	"os"
	"strings"
	"testing"
)

func TestInputFileOfOneOffCommand(t *testing.T) {
	file, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if isUnreadFile(file) {
		t.Error("an empty file causes a warning")
	}
	file.WriteAt([]byte("one\ntwo\n"), 0)
	if !isUnreadFile(file) {
		t.Error("a redirected file causes no warning")
	}
	file.Seek(4, io.SeekStart)
	if isUnreadFile(file) {
		t.Error("the file of a loop causes a warning")
	}
}

func TestPipedInputOfOneOffCommand(t *testing.T) {
	for _, data := range []string{"", "select 1"} {
		reader, writer, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		writer.WriteString(data)
		writer.Close()
		var warning strings.Builder
		warnOfIgnoredInput(&warning, reader)
		left, _ := io.ReadAll(reader)
		reader.Close()
		if (warning.Len() > 0) != (data != "") || string(left) != data {
			t.Errorf("%q: got the warning %q, and %q is left", data, warning.String(), left)
		}
	}
}
