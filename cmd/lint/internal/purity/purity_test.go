package purity

import (
	"testing"

	"golang.org/x/tools/go/analysis/analysistest"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

func TestPurity(t *testing.T) {
	hosttest.Long(t)
	analysistest.Run(t, analysistest.TestData(), Analyzer, "github.com/troupe-project/troupe/actors/master")
}
