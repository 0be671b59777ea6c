package main

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Users import protoactor's remote, or the store in PostgreSQL, themselves if they want it.
func TestProgramsContainNoOptionalLibraries(t *testing.T) {
	listed, err := exec.Command("go", "list", "-deps", "../troupe", "../driver/...", "../../actors/sdk/protoactor").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range strings.Fields(string(listed)) {
		if slices.Contains([]string{"google.golang.org/grpc", "github.com/asynkron/protoactor-go/remote", "github.com/jackc/pgx/v5"}, path) {
			t.Errorf("the command troupe or the SDK depends on %s", path)
		}
	}
}
