// Command lint checks rules that are specific to this repository:
//
//	channels  only listed files of daemons call other nodes outside the actors
//	imports   allowed dependencies between packages (docs/frameworks/architecture.md)
//	purity    domain actors don't use clocks, random numbers, goroutines, I/O or the order of maps
//	writes    only listed files write to the disk without package durable
//
// Run it as `go run ./cmd/lint ./...`. Each message contains the reason for the rule.
package main

import (
	"golang.org/x/tools/go/analysis/multichecker"

	"github.com/troupe-project/troupe/cmd/lint/internal/channels"
	"github.com/troupe-project/troupe/cmd/lint/internal/imports"
	"github.com/troupe-project/troupe/cmd/lint/internal/purity"
	"github.com/troupe-project/troupe/cmd/lint/internal/writes"
)

func main() { multichecker.Main(channels.Analyzer, imports.Analyzer, purity.Analyzer, writes.Analyzer) }
