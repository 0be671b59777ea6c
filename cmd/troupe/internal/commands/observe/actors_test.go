package observe

import (
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/observer"
)

func TestArrange(t *testing.T) {
	got := "\n"
	for _, row := range arrange([]observer.Actor{
		{Name: "worker-10", Parent: "agent"}, {Name: "worker-9", Parent: "agent"}, {Name: "check", Parent: "worker-9"},
		{Name: "probe", Parent: "worker-10"}, {Name: "early", Parent: "unlisted"}, {Name: "agent"},
	}) {
		got += row.branch + row.Name + "\n"
	}
	const want = `
agent
├─ worker-9
│  └─ check
└─ worker-10
   └─ probe
early
`
	if got != want {
		t.Errorf("got%swant%s", got, want)
	}
}
