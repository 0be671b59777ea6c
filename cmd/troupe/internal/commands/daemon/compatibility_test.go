package daemon

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// generatedHead is the beginning of the table in docs/mesos/compatibility.md that this test generates.
const generatedHead = "| program | rejected flags and calls |\n|---|---|\n"

// docs/mesos/compatibility.md lists the flags and calls of the original programs that are rejected. All flags of Mesos are
// defined, so that none is rejected without a reason.
func TestCompatibilityPage(t *testing.T) {
	var rows []string
	row := func(area string, names []string) {
		rows = append(rows, fmt.Sprintf("| %s | `%s` |", area, strings.Join(names, "`, `")))
	}
	original := originalFlags(t)
	for _, program := range []struct {
		area   string
		unused flags.AllUnused
		define func(*flags.Set)
	}{
		{"master", unusedByMaster, func(set *flags.Set) { newMasterFlags(set) }},
		{"agent", unusedByAgent, func(set *flags.Set) { newAgentFlags(set) }},
		{"Marathon", unusedByMarathon, nil}, {"Chronos", unusedByChronos, nil}, {"marathon-lb", unusedByBalancer, nil},
	} {
		var rejected []string
		for _, group := range program.unused {
			for _, name := range slices.Sorted(maps.Keys(group.Defaults)) {
				if group.Rejected {
					rejected = append(rejected, "--"+name)
				}
			}
		}
		row(program.area, rejected)
		if program.define == nil {
			continue
		}
		set := flags.On(pflag.NewFlagSet(program.area, pflag.ContinueOnError))
		program.define(set)
		for _, name := range original[program.area] {
			if name != "version" && set.Lookup(name) == nil {
				t.Errorf("the flag --%s of the Mesos %s is not defined", name, program.area)
			}
		}
	}
	row("the agent's API", operator.UnsupportedAgentCalls())

	const path = "../../../../../docs/mesos/compatibility.md"
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	first := strings.Index(string(content), generatedHead)
	if first < 0 {
		t.Fatalf("%s has no generated rows", path)
	}
	end := first + strings.Index(string(content[first:]), "\n\n")
	generated := generatedHead + strings.Join(rows, "\n")
	if string(content[first:end]) == generated {
		return
	}
	if flag.Lookup("rewrite").Value.String() != "true" { // defined by package datadriven
		t.Fatalf("%s is outdated: run this test with -rewrite", path)
	}
	if err := os.WriteFile(path, slices.Concat(content[:first], []byte(generated), content[end:]), 0o644); err != nil {
		t.Fatal(err)
	}
}

// originalFlags returns the flags of the Mesos master and agent.
func originalFlags(t *testing.T) map[string][]string {
	content, err := os.ReadFile("testdata/mesos-flags.txt")
	if err != nil {
		t.Fatal(err)
	}
	all := map[string][]string{}
	for line := range strings.Lines(string(content)) {
		if words := strings.Fields(line); words[0] != "#" {
			all[words[0]] = words[1:]
		}
	}
	return all
}
