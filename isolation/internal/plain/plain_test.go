package plain

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The results must be the same as those of the standard library.
func FuzzPlain(f *testing.F) {
	for _, text := range []string{"", "0", "-1", "18446744073709551615", "18446744073709551616", "9223372036854775807",
		"9223372036854775808", "-9223372036854775808", "-9223372036854775809", "7f", "a b\tc\n", "+1", "1_0", "--1", "F"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, base := range []uint64{10, 16} {
			got, err := ParseUint(text, base)
			want, wantErr := strconv.ParseUint(text, int(base), 64)
			if strings.ContainsAny(text, "ABCDEF") {
				continue // The kernel uses lower-case letters.
			}
			if (err == nil) != (wantErr == nil) || err == nil && got != want {
				t.Errorf("ParseUint(%q, %d) = %d, %v; want %d, %v", text, base, got, err, want, wantErr)
			}
		}
		got, err := ParseInt(text)
		want, wantErr := strconv.ParseInt(text, 10, 64)
		if !strings.HasPrefix(text, "+") && ((err == nil) != (wantErr == nil) || err == nil && got != want) {
			t.Errorf("ParseInt(%q) = %d, %v; want %d, %v", text, got, err, want, wantErr)
		}
		split := func(r rune) bool { return r == ' ' || r == '\t' || r == '\n' }
		if got, want := Fields(text), strings.FieldsFunc(text, split); !slices.Equal(got, want) {
			t.Errorf("Fields(%q) = %q, want %q", text, got, want)
		}
		if got, want := Index(text, 'c'), strings.IndexByte(text, 'c'); got != want {
			t.Errorf("Index(%q) = %d, want %d", text, got, want)
		}
	})
}

func TestFormatNumbers(t *testing.T) {
	for _, n := range []int{0, 1, -1, 10, 12345, math.MaxInt, math.MinInt} {
		if got, want := Int(n), strconv.Itoa(n); got != want {
			t.Errorf("Int(%d) = %s", n, got)
		}
	}
	if got := Uint(math.MaxUint64); got != "18446744073709551615" {
		t.Errorf("Uint = %s", got)
	}
}
