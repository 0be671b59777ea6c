package trace

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors/replay"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

func newStatsCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "stats FILE|DIR…",
		Short: "Count turns, effects and bytes by actor and message type",
		Args:  someRecordings,
	}
	set := flags.On(command.Flags())
	asJSON := set.Bool("json", false, "print JSON")
	command.RunE = func(command *cobra.Command, args []string) error {
		paths, err := findRecordings(args)
		if err != nil {
			return err
		}
		stats := newStats()
		err = eachRecording(paths, stats.read) // count the readable parts of damaged recordings
		return cmp.Or(err, stats.print(command.OutOrStdout(), *asJSON))
	}
	return command
}

// stats counts the contents of recordings.
type stats struct{ actors, types map[string]*tally }

// tally counts the turns of an actor or with a type of message. Bytes is the uncompressed size of the messages.
type tally struct {
	Name    string    `json:"name"`
	Turns   uint64    `json:"turns"`
	Effects uint64    `json:"effects"`
	Bytes   uint64    `json:"bytes"`
	First   time.Time `json:"first"`
	Last    time.Time `json:"last"`
}

func newStats() *stats {
	return &stats{actors: map[string]*tally{}, types: map[string]*tally{}}
}

func (s *stats) read(path string) error {
	return eachRecord(path, func(_ replay.Source, record *actorRecord) error {
		if turn := record.GetTurn(); turn != nil {
			count(s.actors, record.actor.pid).add(turn)
			count(s.types, turn.GetMessage().GetType()).add(turn)
		}
		return nil
	})
}

func count(counts map[string]*tally, name string) *tally {
	c := counts[name]
	if c == nil {
		c = &tally{Name: name}
		counts[name] = c
	}
	return c
}

func (c *tally) add(turn *tracepb.Turn) {
	at := time.Unix(0, turn.GetNowNanos()).UTC()
	if c.Turns == 0 || at.Before(c.First) {
		c.First = at
	}
	if c.Turns == 0 || at.After(c.Last) {
		c.Last = at
	}
	c.Turns++
	c.Effects += uint64(len(turn.GetEffects()))
	for _, payload := range payloadsOf(turn) {
		c.Bytes += uint64(len(payload.GetContent()))
	}
}

func (s *stats) print(out io.Writer, asJSON bool) error {
	actors, types := frequentFirst(s.actors), frequentFirst(s.types)
	if asJSON {
		encoder := json.NewEncoder(out)
		encoder.SetIndent("", "  ")
		return encoder.Encode(struct {
			Actors []*tally `json:"actors"`
			Types  []*tally `json:"types"`
		}{actors, types})
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	printCounts(table, "ACTOR", actors)
	fmt.Fprintln(table)
	printCounts(table, "RECEIVED", types)
	return table.Flush()
}

func printCounts(table io.Writer, heading string, counts []*tally) {
	fmt.Fprintf(table, "%s\tTURNS\tEFFECTS\tBYTES\tFROM\tTO\n", heading)
	total := &tally{}
	for _, c := range counts {
		fmt.Fprintf(table, "%s\t%d\t%d\t%d\t%s\t%s\n", c.Name, c.Turns, c.Effects, c.Bytes, c.First.Format(time.RFC3339), c.Last.Format(time.RFC3339))
		total.Turns += c.Turns
		total.Effects += c.Effects
		total.Bytes += c.Bytes
	}
	fmt.Fprintf(table, "total\t%d\t%d\t%d\n", total.Turns, total.Effects, total.Bytes)
}

func frequentFirst(counts map[string]*tally) []*tally {
	return slices.SortedFunc(maps.Values(counts), func(a, b *tally) int {
		return cmp.Or(cmp.Compare(b.Turns, a.Turns), cmp.Compare(a.Name, b.Name))
	})
}
