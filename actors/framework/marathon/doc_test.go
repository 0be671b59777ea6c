package marathon_test

import (
	"os"
	"regexp"
	"testing"
)

// The files and functions in the map of the package exist.
func TestMapIsCurrent(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	places := regexp.MustCompile(`(?m)([\w/]+\.go)(?: +(\w+)$)?`).FindAllStringSubmatch(string(doc), -1)
	if len(places) == 0 {
		t.Fatal("the map names no files")
	}
	for _, place := range places {
		file, function := place[1], place[2]
		if source, err := os.ReadFile(file); err != nil {
			t.Error(err)
		} else if function != "" && !regexp.MustCompile(`(?m)^func (\(.*?\) )?`+function+`[([]`).Match(source) {
			t.Errorf("%s has no function %s", file, function)
		}
	}
}
