// Command determinism is a tool for `go vet` that checks the actors, schedulers and executors of a module. It reports what would make
// their recordings and simulations unrepeatable:
//
//	go get -tool github.com/troupe-project/troupe/cmd/lint/determinism
//	go vet -vettool="$(go tool -n determinism)" ./...
package main

import (
	"golang.org/x/tools/go/analysis/singlechecker"

	"github.com/troupe-project/troupe/cmd/lint/internal/purity"
)

func main() { singlechecker.Main(purity.Programs) }
