package units

import (
	"strings"
	"testing"
	"time"
)

func TestDurations(t *testing.T) {
	for _, tc := range []struct {
		text    string
		want    time.Duration
		printed string
	}{
		{"15secs", 15 * time.Second, "15secs"},
		{"90secs", 90 * time.Second, "90secs"},
		{"600secs", 10 * time.Minute, "10mins"},
		{"24hrs", 24 * time.Hour, "1days"},
		{"14days", 14 * 24 * time.Hour, "2weeks"},
		{"1.5hrs", 90 * time.Minute, "90mins"},
		{"0ns", 0, "0ns"},
		{"0secs", 0, "0ns"},
		{"-1us", -time.Microsecond, "-1us"},
		{"5 mins", 5 * time.Minute, "5mins"},
		{" 5Min ", 5 * time.Minute, "5mins"},
		{"1 week", 7 * 24 * time.Hour, "1weeks"},
		{"15s", 15 * time.Second, "15secs"},
	} {
		got, err := ParseDuration(tc.text)
		if err != nil || got != tc.want {
			t.Errorf("ParseDuration(%q) = %v, %v; want %v", tc.text, got, err, tc.want)
		}
		if printed := FormatDuration(got); printed != tc.printed {
			t.Errorf("%q prints as %q, want %q", tc.text, printed, tc.printed)
		}
	}
}

func TestSizes(t *testing.T) {
	for text, want := range map[string]string{
		"2GB": "2GB", "2048MB": "2GB", "1.5KB": "1536B", "0B": "0B", "4096B": "4KB", "3TB": "3TB",
		"512 MB": "512MB", "2gb": "2GB", "2G": "2GB", "2 GiB": "2GB", "100 bytes": "100B",
	} {
		got, err := ParseBytes(text)
		if err != nil || got.String() != want {
			t.Errorf("ParseBytes(%q) = %v, %v; want %s", text, got, err, want)
		}
	}
}

func TestPercentages(t *testing.T) {
	for text, want := range map[string]float64{"0%": 0, "80%": 0.8, " 80 % ": 0.8, "100%": 1} {
		if got, err := ParsePercentage(text); err != nil || got != want {
			t.Errorf("ParsePercentage(%q) = %v, %v", text, got, err)
		}
	}
}

// Every error contains the input and the expected format.
func TestRefusals(t *testing.T) {
	duration := func(s string) error { _, err := ParseDuration(s); return err }
	size := func(s string) error { _, err := ParseBytes(s); return err }
	percentage := func(s string) error { _, err := ParsePercentage(s); return err }
	for _, tc := range []struct {
		parse      func(string) error
		text, want string
	}{
		{duration, "", "expected a number and its unit"},
		{duration, "15", "expected a number and its unit"},
		{duration, "secs", "expected a number and its unit"},
		{duration, "15 fortnights", `unknown unit "fortnights", expected one of ns, us, ms, secs`},
		{duration, "15m", `unknown unit "m"`},
		{duration, "1_5secs", `unknown unit "_5secs"`},
		{duration, "1..5secs", "is not a number"},
		{duration, "99999999weeks", "too large"},
		{size, "-1B", "must not be negative"},
		{size, "2", "expected a number and its unit"},
		{percentage, "80", "expected a number and %"},
		{percentage, "101%", "expected 0% to 100%"},
		{percentage, "NaN%", "expected 0% to 100%"},
	} {
		if err := tc.parse(tc.text); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%q: %v, want %q", tc.text, err, tc.want)
		}
	}
}

func FuzzParseDuration(f *testing.F) {
	f.Add("15secs")
	f.Add("-1.5weeks")
	f.Fuzz(func(t *testing.T, text string) {
		d, err := ParseDuration(text)
		if err != nil {
			return
		}
		again, err := ParseDuration(FormatDuration(d))
		// The parsed value passes through a float with a precision of 53 bits.
		if diff := again - d; err != nil || diff > d.Abs()/(1<<50)+1 || -diff > d.Abs()/(1<<50)+1 {
			t.Errorf("%q is %v, printed as %q, parsed again as %v, %v", text, d, FormatDuration(d), again, err)
		}
	})
}

func TestFormatSize(t *testing.T) {
	for bytes, want := range map[int64]string{
		0: "0KB", 1: "1KB", 1 << 10: "1KB", 1<<10 + 1: "2KB", 1 << 20: "1MB", 3 << 19: "1.5MB", 201 << 19: "100MB",
		1 << 30: "1GB", 5 << 29: "2.5GB", 1 << 40: "1TB", 1 << 51: "2048TB",
	} {
		if got := FormatSize(bytes); got != want {
			t.Errorf("FormatSize(%d) = %s, want %s", bytes, got, want)
		}
	}
}
