package main

import (
	"os/exec"
	"strings"
	"testing"
)

// Users of the bridge to protoactor import remote themselves if they want it.
func TestProgramsContainNoGRPC(t *testing.T) {
	listed, err := exec.Command("go", "list", "-deps", "../troupe", "../driver", "../../actors/sdk/protoactor").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range strings.Fields(string(listed)) {
		if path == "google.golang.org/grpc" || path == "github.com/asynkron/protoactor-go/remote" {
			t.Errorf("the command troupe or the SDK depends on %s", path)
		}
	}
}
