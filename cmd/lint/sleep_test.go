package main

import (
	"strings"
	"testing"
)

// A test that sleeps is slow on an idle machine, and fails on a busy one.
func TestTestsDoNotSleep(t *testing.T) {
	for path, text := range goFiles(t) {
		if strings.HasSuffix(path, "_test.go") && strings.Contains(text, "time."+"Sleep(") {
			t.Errorf("%s sleeps: wait for a state with hosttest.Eventually, or use hosttest.Advance on a virtual clock", path)
		}
	}
}
