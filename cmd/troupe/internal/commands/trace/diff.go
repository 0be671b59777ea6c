package trace

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors/replay"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

func newDiffCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "diff A B",
		Short: "Find the first difference between two recordings",
		Long: `Compare the messages that actors in two recordings received, and their effects. Actors with the same name are compared turn by turn. The
first difference is shown with its context. The exit status is 1 if there is one.`,
		Args: cli.Arguments(2, 2, "two recordings"),
	}
	set := flags.On(command.Flags())
	n := normalization{
		ignoreIDs:   set.Bool("ignore_ids", false, "treat different ids at the same place as equal: UUIDs, node incarnations, ports, and encoded values with them"),
		ignoreTimes: set.Bool("ignore_times", false, "treat all times as equal, including timer durations"),
	}
	command.RunE = func(command *cobra.Command, args []string) error {
		a, errA := findRecording(args[0])
		b, errB := findRecording(args[1])
		if err := cmp.Or(errA, errB); err != nil {
			return err
		}
		return diff(command.OutOrStdout(), a, b, n)
	}
	return command
}

// fingerprints contains those of each actor's turns in order, by the actor's name.
type fingerprints map[string][]fingerprint

type fingerprint struct {
	turn uint64
	sum  uint64
}

func diff(out io.Writer, a, b string, n normalization) error {
	inA, errA := takeFingerprints(a, n)
	inB, errB := takeFingerprints(b, n)
	damage := errA // compare the readable parts
	if a != b {
		damage = errors.Join(errA, errB)
	}
	if damage != nil && (len(inA) == 0 || len(inB) == 0) {
		return damage
	}
	names := slices.Sorted(maps.Keys(inA))
	turns, compared := 0, 0
	first := divergence{turn: ^uint64(0)}
	for _, name := range names {
		if _, both := inB[name]; !both {
			fmt.Fprintf(out, "only in %s: %s\n", a, name)
			continue
		}
		compared++
		turns += len(inA[name])
		if place := inA.part(inB, name); place.parts && place.turn < first.turn {
			first = place
		}
	}
	for _, name := range slices.Sorted(maps.Keys(inB)) {
		if _, both := inA[name]; !both {
			fmt.Fprintf(out, "only in %s: %s\n", b, name)
		}
	}
	switch {
	case first.parts:
		first.normalization = n
		if err := first.show(out, a, b); err != nil {
			return err
		}
	case damage != nil:
		fmt.Fprintf(out, "%d actors, %d messages, identical up to the end of readable data\n", compared, turns)
	case compared == len(names) && len(names) == len(inB):
		_, err := fmt.Fprintf(out, "%d actors, %d messages, identical\n", compared, turns)
		return err
	}
	if damage != nil {
		return damage
	}
	return cli.ExitStatus(1)
}

func takeFingerprints(path string, n normalization) (fingerprints, error) {
	prints := fingerprints{}
	normalizers := map[string]*normalizer{}
	names := n.new()
	err := eachRecord(path, func(_ replay.Source, record *actorRecord) error {
		if turn := record.GetTurn(); turn != nil {
			name := names.text(record.actor.name)
			if normalizers[name] == nil {
				normalizers[name] = n.new()
			}
			prints[name] = append(prints[name], fingerprint{turn.GetNumber(), normalizers[name].sum(turn)})
		}
		return nil
	})
	return prints, err
}

// divergence is the first difference between the turns of an actor: at the position-th turn, starting at 0.
type divergence struct {
	normalization
	actor    string // its normalized name
	position int
	turn     uint64 // in A; the last turn if the actor has ended there
	parts    bool
}

func (inA fingerprints) part(inB fingerprints, name string) divergence {
	a, b := inA[name], inB[name]
	for i := range a {
		if i == len(b) || a[i].sum != b[i].sum {
			return divergence{actor: name, position: i, turn: a[i].turn, parts: true}
		}
	}
	if len(a) < len(b) {
		return divergence{actor: name, position: len(a), turn: a[len(a)-1].turn, parts: true}
	}
	return divergence{}
}

// partingContext is the number of common turns to show before the difference.
const partingContext = 3

func (p divergence) show(to io.Writer, a, b string) error {
	before, inA := p.turns(a)
	_, inB := p.turns(b)
	out := bufio.NewWriter(to)
	fmt.Fprintf(out, "%s differs at message %d\n", p.actor, p.position+1)
	for _, turn := range before {
		for _, line := range turnLines(p.actor, turn) {
			fmt.Fprintln(out, "    "+line)
		}
	}
	for _, side := range []struct {
		path string
		turn *tracepb.Turn
	}{{a, inA}, {b, inB}} {
		fmt.Fprintln(out, side.path)
		for _, line := range turnLines(p.actor, side.turn) {
			fmt.Fprintln(out, "    "+line)
		}
	}
	for _, line := range p.differingFields(inA, inB) {
		fmt.Fprintln(out, "differs "+line)
	}
	return out.Flush()
}

// turns returns the turn at the difference, or nil if there is none, and some turns before it. It ignores errors in
// later data, which have already been reported.
func (p divergence) turns(path string) (before []*tracepb.Turn, at *tracepb.Turn) {
	position := 0
	names := p.new()
	eachRecord(path, func(_ replay.Source, record *actorRecord) error {
		turn := record.GetTurn()
		if turn == nil || names.text(record.actor.name) != p.actor {
			return nil
		}
		switch {
		case position == p.position:
			at = turn
		case position < p.position && position >= p.position-partingContext:
			before = append(before, turn)
		}
		position++
		return nil
	})
	return before, at
}

func turnLines(actor string, turn *tracepb.Turn) []string {
	if turn == nil {
		return []string{"nothing more"}
	}
	lines := []string{replay.DescribeTurn(actor, turn)}
	for _, effect := range turn.GetEffects() {
		lines = append(lines, "  "+replay.DescribeEffect(effect))
	}
	if turn.GetPanicked() != "" {
		lines = append(lines, "  panic: "+turn.GetPanicked())
	}
	return lines
}

// differingFields lists the differing fields in the first messages that differ between two turns, except for ignored
// ones.
func (n normalization) differingFields(a, b *tracepb.Turn) []string {
	if a == nil || b == nil {
		return nil
	}
	inA, inB := payloadsOf(a), payloadsOf(b)
	for i := range min(len(inA), len(inB)) {
		if inA[i].GetType() != inB[i].GetType() {
			return nil
		}
		first, err := trace.Unmarshal(inA[i])
		if err != nil || first == nil {
			continue
		}
		second, err := trace.Unmarshal(inB[i])
		if err != nil {
			continue
		}
		var lines []string
		for _, field := range replay.Fields(first, second) {
			if n.new().text(field.Path+":"+field.Recorded) == n.new().text(field.Path+":"+field.Came) {
				continue
			}
			lines = append(lines, strings.NewReplacer(" recorded,", " in A,", " now", " in B").Replace(field.String()))
		}
		if len(lines) > 0 {
			return lines
		}
	}
	return nil
}
