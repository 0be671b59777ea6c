package main

import (
	"os/exec"
	"reflect"
	"testing"

	"github.com/troupe-project/troupe/actors/image"
)

func TestDecode(t *testing.T) {
	data, err := exec.CommandContext(t.Context(), "go", "run", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	got := &store{}
	if err := image.Decode(data, got); err != nil || !reflect.DeepEqual(got, filled()) {
		t.Errorf("decoded %+v: %v", got, err)
	}
}
