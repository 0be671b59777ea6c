package disruption

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/sets"
)

// parse reads tasks such as "0 1u! 2?": the member, its state, and ! for a stop.
func parse(text string) (tasks []Task) {
	for word := range strings.FieldsSeq(text) {
		t := Task{ID: word, Member: int(word[0] - '0'), Stop: strings.HasSuffix(word, "!"), Uncertain: strings.Contains(word, "?")}
		t.Unavailable = map[string]sets.Obstacle_Reason{"u": sets.Obstacle_UNHEALTHY, "s": sets.Obstacle_STOPPING, "?": sets.Obstacle_UNKNOWN}[strings.Trim(word[1:], "!")]
		tasks = append(tasks, t)
	}
	return tasks
}

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		size, limit uint32
		tasks, want string
	}{
		{3, 1, "0! 1 2", ""},
		{1, 1, "0!", ""},
		{3, 1, "0! 2", "1 MISSING"},
		{3, 1, "0! 1u 2", "1 UNHEALTHY"},
		{3, 1, "0! 1 2s", "2 STOPPING"},
		{3, 1, "0! 1s 1u 2", "1 UNHEALTHY"},
		{3, 1, "0! 1! 2", "1 TOGETHER"},
		{5, 2, "0! 1u 2 3 4", ""},
		{5, 2, "0! 1! 2 3u 4", "3 UNHEALTHY"},
		// Repairs.
		{3, 1, "0u! 1u", ""},
		{3, 1, "0u! 1u! 2s!", ""},
		{3, 1, "0u! 1! 2", "0 UNHEALTHY"},
		// Missing knowledge.
		{3, 1, "0! 1? 2", "1 UNKNOWN"},
		{3, 1, "0?! 1 2", ""},
		{3, 1, "0?! 1? 2?", "1 UNKNOWN"},
		{0, 0, "1! 2", "1 UNDECLARED"},
		{0, 0, "1u! 2", ""},
		// A member with two tasks, and tasks outside the set.
		{3, 1, "0! 0 1u", ""},
		{3, 1, "0! 0! 1u 2", "1 UNHEALTHY"},
		{2, 1, "0u 1 2!", ""},
		{2, 1, "0! 1 2u", ""},
	} {
		var set *references.Set
		if c.limit > 0 {
			set = &references.Set{Size: c.size, MaxUnavailable: c.limit}
		}
		got := ""
		if obstacle := Check(set, parse(c.tasks)); obstacle != nil {
			got = fmt.Sprint(obstacle.Member, " ", obstacle.Reason)
		}
		if got != c.want {
			t.Errorf("%q, of which %d of %d may be unavailable: got %q, want %q", c.tasks, c.limit, c.size, got, c.want)
		}
	}
}
