package main

import (
	"os"
	"testing"
)

func TestReadmeHasTheMeasuredFigures(t *testing.T) {
	want, err := summarize("..")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile("../" + readmePage); err != nil || string(got) != want {
		t.Errorf("the figures in %s differ from those in %s; `go run ./benchmarks all --write` updates both (%v)", readmePage, resultsPage, err)
	}
}
