package seccomp

import (
	"errors"
	"fmt"
	"math"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/net/bpf"
)

// comparison describes how to compare a 64-bit argument with a value. BPF instructions compare only 32 bits.
type comparison struct {
	// above and below are the results if the upper half of the argument is greater or less than that of the value.
	above, below bool
	// lower is the test of the lower halves if the upper halves are equal.
	lower bpf.JumpTest
}

var comparisons = map[specs.LinuxSeccompOperator]comparison{
	specs.OpNotEqual:     {true, true, bpf.JumpNotEqual},
	specs.OpLessThan:     {false, true, bpf.JumpLessThan},
	specs.OpLessEqual:    {false, true, bpf.JumpLessOrEqual},
	specs.OpGreaterThan:  {true, false, bpf.JumpGreaterThan},
	specs.OpGreaterEqual: {true, false, bpf.JumpGreaterOrEqual},
}

// compileCondition returns instructions that check one condition. If it is false, they also skip the remaining
// instructions of the rule, whose number is remain.
func compileCondition(a specs.LinuxSeccompArg, remain int) ([]bpf.Instruction, error) {
	const longest = 6 // the maximum number of instructions returned here
	if remain > math.MaxUint8-longest {
		return nil, errors.New("there are too many conditions")
	}
	const arguments = 6
	if a.Index >= arguments {
		return nil, fmt.Errorf("a system call has no argument %d: the index is between 0 and 5", a.Index)
	}
	rest := uint8(remain)
	lowerOffset := uint32(argumentsOffset + 8*a.Index) // The supported processors are little-endian.
	upperOffset := lowerOffset + size
	mask, wanted := uint64(math.MaxUint64), a.Value
	if a.Op == specs.OpMaskedEqual {
		mask, wanted = a.Value, a.ValueTwo
		if wanted&^mask != 0 {
			return nil, fmt.Errorf("value %#x can never match the mask %#x", wanted, mask)
		}
	}
	upper, lower := uint32(wanted>>32), uint32(wanted)
	if a.Op == specs.OpEqualTo || a.Op == specs.OpMaskedEqual {
		return []bpf.Instruction{
			bpf.LoadAbsolute{Off: upperOffset, Size: size},
			bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: uint32(mask >> 32)},
			bpf.JumpIf{Cond: bpf.JumpEqual, Val: upper, SkipFalse: rest + 3},
			bpf.LoadAbsolute{Off: lowerOffset, Size: size},
			bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: uint32(mask)},
			bpf.JumpIf{Cond: bpf.JumpEqual, Val: lower, SkipFalse: rest},
		}, nil
	}
	compare, ok := comparisons[a.Op]
	if !ok {
		return nil, fmt.Errorf("comparison %q is not supported", a.Op)
	}
	// decided returns the number of instructions to skip if the upper halves decide the condition.
	decided := func(holds bool, others uint8) uint8 {
		if holds {
			return others
		}
		return others + rest
	}
	return []bpf.Instruction{
		bpf.LoadAbsolute{Off: upperOffset, Size: size},
		bpf.JumpIf{Cond: bpf.JumpGreaterThan, Val: upper, SkipTrue: decided(compare.above, 3)},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: upper, SkipFalse: decided(compare.below, 2)},
		bpf.LoadAbsolute{Off: lowerOffset, Size: size},
		bpf.JumpIf{Cond: compare.lower, Val: lower, SkipFalse: rest},
	}, nil
}
