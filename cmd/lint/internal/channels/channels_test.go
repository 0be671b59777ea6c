package channels

import (
	"testing"

	"golang.org/x/tools/go/analysis/analysistest"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

func TestChannels(t *testing.T) {
	hosttest.Long(t)
	listed := allowed
	defer func() { allowed = listed }()
	allowed = map[string]string{"cmd/node/listed.go": "a reason", "cmd/node/stale.go": "a reason", "cmd/node/removed.go": "a reason"}
	analysistest.Run(t, analysistest.TestData(), Analyzer, module+"cmd/node", module+self)
}
