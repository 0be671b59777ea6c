package kinds

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// sources returns the files of the product that use problems, without the table.
func sources(t *testing.T) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	err := filepath.WalkDir("../../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "/kinds/") || strings.Contains(path, "/examples/") {
			return err
		}
		content, err := os.ReadFile(path)
		if strings.Contains(string(content), "trouble") {
			files[path] = content
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestTableMatchesSource(t *testing.T) {
	reported := regexp.MustCompile(`(?:Trouble\{\{?\s*Kind: |\.Kind(?:, [\w.]+)* = )"([a-z]+_[a-z_]+)"`)
	literals := map[string]bool{}
	for path, content := range sources(t) {
		for _, found := range reported.FindAllSubmatch(content, -1) {
			if Rank(&trouble.Trouble{Kind: string(found[1])}) < 0 {
				t.Errorf("%s reports the kind %s, which needs a row in table.go", path, found[1])
			}
		}
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(path, -1, len(content)), content, nil, 0)
		for _, kind, literal := s.Scan(); kind != token.EOF; _, kind, literal = s.Scan() {
			literals[literal] = true
		}
	}
	for n, k := range table {
		if !literals[`"`+k.Name+`"`] || Rank(&trouble.Trouble{Kind: k.Name}) != n || k.Least > k.Most {
			t.Errorf("the row of %s is unused, repeated or invalid", k.Name)
		}
	}
}

func TestComplete(t *testing.T) {
	got := Complete([]*trouble.Trouble{
		{Kind: "disk_hangs", Text: "it hangs"},
		{Kind: "app_waits", Severity: warning},
		(&trouble.Trouble{Kind: "of_a_user", Text: "it fails"}).Quote("password", " with an error"),
	})
	for n, want := range []*trouble.Trouble{
		{Kind: "disk_hangs", Severity: critical, Text: "it hangs", Summary: "it hangs"},
		{Kind: "app_waits", Severity: warning},
		{Kind: "of_a_user", Severity: notice, Text: "it fails: password", Summary: "it fails with an error", Output: "password"},
	} {
		if !proto.Equal(got[n], want) {
			t.Errorf("got %v, want %v", got[n], want)
		}
	}
}

// A step gives a problem its command. A step that differs from the command is dropped.
func TestCompleteDerivesCommand(t *testing.T) {
	derived := &trouble.Trouble{Step: reason.Do(reason.Explain, "-my job")}
	other := &trouble.Trouble{Next: "ssh host1 df", Step: reason.Do(reason.ListAgents)}
	Complete([]*trouble.Trouble{derived, other})
	if derived.Next != "troupe why -- '-my job'" || derived.Step == nil || other.Next != "ssh host1 df" || other.Step != nil {
		t.Errorf("got %v and %v", derived, other)
	}
}
