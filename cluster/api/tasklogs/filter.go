package tasklogs

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"unicode/utf8"
)

// Filter selects the lines that match a regular expression. It is not safe for concurrent use.
//
// Package regexp is 10 to 100 times slower than grep. Therefore it only gets the lines that contain one of the literal
// texts that the expression requires.
type Filter struct {
	pattern  *regexp.Regexp // nil: all lines match
	literals [][]byte       // empty: every line is a candidate
	// folds means that the literals are in lower case, and are searched in a copy of the text in lower case.
	folds bool
	lower []byte
	next  []int // for each literal, the offset of its next occurrence
}

// NewFilter compiles an expression in the syntax of RE2. The empty one matches all lines.
func NewFilter(expression string) (*Filter, error) {
	if expression == "" {
		return &Filter{}, nil
	}
	pattern, err := regexp.Compile(expression)
	if err != nil {
		return nil, fmt.Errorf(`invalid regular expression: %w; write \ before a special character to search for it`, err)
	}
	tree, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return nil, err
	}
	f := &Filter{pattern: pattern}
	f.literals = f.required(tree)
	for _, literal := range f.literals {
		if f.folds {
			toLower(literal, literal)
		}
	}
	f.next = make([]int, len(f.literals))
	return f, nil
}

// maxLiterals limits the passes over a text.
const maxLiterals = 16

// required returns texts of which every match contains at least one; nil if there are none.
func (f *Filter) required(tree *syntax.Regexp) (literals [][]byte) {
	switch tree.Op {
	case syntax.OpLiteral:
		folds := tree.Flags&syntax.FoldCase != 0
		f.folds = f.folds || folds
		var longest, part []byte
		for _, r := range tree.Rune {
			// U+FFFD also matches invalid bytes. Only ASCII is folded, and K and S have variants outside of it.
			if r == utf8.RuneError || folds && (r >= utf8.RuneSelf || r|0x20 == 'k' || r|0x20 == 's') {
				part = nil
			} else if part = utf8.AppendRune(part, r); len(part) > len(longest) {
				longest = part
			}
		}
		if longest != nil {
			return [][]byte{longest}
		}
	case syntax.OpCapture, syntax.OpPlus:
		return f.required(tree.Sub[0])
	case syntax.OpConcat:
		for _, sub := range tree.Sub {
			if found := f.required(sub); shortest(found) > shortest(literals) {
				literals = found
			}
		}
	case syntax.OpAlternate:
		for _, sub := range tree.Sub {
			found := f.required(sub)
			if literals = append(literals, found...); found == nil || len(literals) > maxLiterals {
				return nil
			}
		}
	}
	return literals
}

func shortest(literals [][]byte) int {
	if len(literals) == 0 {
		return 0
	}
	return len(slices.MinFunc(literals, func(a, b []byte) int { return len(a) - len(b) }))
}

// toLower sets the bit that distinguishes the cases of ASCII, in eight bytes at a time. This also makes some other
// characters equal, which only adds candidates.
func toLower(dst, text []byte) {
	for ; len(text) >= 8; dst, text = dst[8:], text[8:] {
		binary.LittleEndian.PutUint64(dst, binary.LittleEndian.Uint64(text)|0x2020202020202020)
	}
	for i, b := range text {
		dst[i] = b | 0x20
	}
}

// Each calls match with the bounds of each matching line in a text. The end includes the newline.
func (f *Filter) Each(text []byte, match func(begin, end int)) {
	searched := text
	if f.folds && f.literals != nil {
		f.lower = slices.Grow(f.lower[:0], len(text))[:len(text)]
		toLower(f.lower, text)
		searched = f.lower
	}
	for i := range f.next {
		f.next[i] = -1
	}
	for begin := 0; begin < len(text); {
		at := f.candidate(searched, begin)
		if at == len(text) {
			return
		}
		begin += bytes.LastIndexByte(text[begin:at], '\n') + 1
		content, end := len(text), len(text)
		if n := bytes.IndexByte(text[at:], '\n'); n >= 0 {
			content, end = at+n, at+n+1
		}
		if f.pattern == nil || f.pattern.Match(text[begin:content]) {
			match(begin, end)
		}
		begin = end
	}
}

// candidate returns the offset of the next literal from an offset on, or the length of the text.
func (f *Filter) candidate(text []byte, from int) int {
	if f.literals == nil {
		return from
	}
	for i, literal := range f.literals {
		if f.next[i] >= from {
			continue
		}
		f.next[i] = len(text)
		if n := bytes.Index(text[from:], literal); n >= 0 {
			f.next[i] = from + n
		}
	}
	return slices.Min(f.next)
}
