package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

// reducer adds up counts. A restarted reducer keeps its mailbox, so it can receive a part twice, and in any order.
type reducer struct {
	parent   actors.PID
	expected *ExpectParts
	added    map[uint32]bool
	words    map[string]uint64
}

func newReducer(config *ReducerConfig) *reducer {
	return &reducer{parent: actors.MustParsePID("reducer", config.ParentPid), added: map[uint32]bool{}, words: map[string]uint64{}}
}

func (r *reducer) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		ctx.Send(r.parent, &ReducerStarted{})
	case *ExpectParts:
		r.expected = msg
	case *AddPart:
		if !r.added[msg.Index] {
			r.added[msg.Index] = true
			for word, count := range msg.Counts.GetWords() {
				r.words[word] += count
			}
		}
	}
	if r.expected != nil && len(r.added) == int(r.expected.Parts) {
		ctx.Send(r.parent, &Counts{Words: r.words})
		ctx.Stop(ctx.Self())
	}
}

// summary returns the number of words, and the ten most frequent ones.
func summary(words map[string]uint64) string {
	byFrequency := slices.SortedFunc(maps.Keys(words), func(a, b string) int { return cmp.Or(cmp.Compare(words[b], words[a]), cmp.Compare(a, b)) })
	total, top := uint64(0), ""
	for i, word := range byFrequency {
		if total += words[word]; i < 10 {
			top += fmt.Sprintln(words[word], word)
		}
	}
	return fmt.Sprintf("%d words in total\n%s", total, top)
}
