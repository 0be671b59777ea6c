package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Pictures that no page shows or links would become outdated unnoticed.
func TestPicturesAreUsed(t *testing.T) {
	var text strings.Builder
	for _, pattern := range []string{"../../*.md", "../../docs/*.md", "../../docs/*/*.md"} {
		pages, _ := filepath.Glob(pattern) // The patterns are valid.
		for _, page := range pages {
			content, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			text.Write(content)
		}
	}
	pictures, err := os.ReadDir("../../docs/images")
	if err != nil {
		t.Fatal(err)
	}
	for _, picture := range pictures {
		if !strings.Contains(text.String(), "images/"+picture.Name()) {
			t.Errorf("no page shows or links docs/images/%s; delete it", picture.Name())
		}
	}
}
