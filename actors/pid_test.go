package actors_test

import (
	"errors"
	"testing"

	"github.com/troupe-project/troupe/actors"
)

func TestParsePID(t *testing.T) {
	for _, c := range []struct {
		text string
		want actors.PID
		ok   bool
	}{
		{"", actors.PID{}, true},
		{"master@10.0.0.1:5050", actors.PID{Name: "master", Address: "10.0.0.1:5050"}, true},
		{"agent(1)@host:5051#ff", actors.PID{Name: "agent(1)", Address: "host:5051", Incarnation: 255}, true},
		{"master@[::1]:5050", actors.PID{Name: "master", Address: "[::1]:5050"}, true},
		{"framework@10.0.0.3:0#1", actors.PID{Name: "framework", Address: "10.0.0.3:0", Incarnation: 1}, true},
		{"master", actors.PID{}, false},
		{"@host:5050", actors.PID{}, false},
		{"master@host", actors.PID{}, false},
		{"master@host:", actors.PID{}, false},
		{"master@host:5050#", actors.PID{}, false},
		{"master@host:5050#xyz", actors.PID{}, false},
		{"master@host:5050#10000000000000000", actors.PID{}, false}, // one digit more than 64 bits
	} {
		got, err := actors.ParsePID(c.text)
		if got != c.want || (err == nil) != c.ok {
			t.Errorf("ParsePID(%q) = %+v, %v, want %+v", c.text, got, err, c.want)
		}
		if err != nil && !errors.Is(err, actors.ErrInvalidPID) {
			t.Errorf("ParsePID(%q) fails with %v, want ErrInvalidPID", c.text, err)
		}
	}
}

func TestPartsOfPID(t *testing.T) {
	for text, want := range map[string][2]string{
		"":                      {"", ""},
		"master":                {"master", ""},
		"master@[::1]:5050":     {"master", "[::1]:5050"},
		"agent(1)@host:5051#ff": {"agent(1)", "host:5051"},
	} {
		if got := [2]string{actors.NameOf(text), actors.AddressOf(text)}; got != want {
			t.Errorf("the parts of %q are %q, want %q", text, got, want)
		}
	}
}

func TestFormatPID(t *testing.T) {
	pid := actors.PID{Name: "master", Address: "10.0.0.1:5050", Incarnation: 0xcafe}
	if got := pid.String(); got != "master@10.0.0.1:5050" {
		t.Errorf("String is %q", got)
	}
	if got := pid.Text(); got != "master@10.0.0.1:5050#cafe" {
		t.Errorf("Text is %q", got)
	}
	if got := (actors.PID{}).Text(); got != "" {
		t.Errorf("the zero PID is %q", got)
	}
}

// Parsing the text of a parsed PID returns the same PID.
func FuzzParsePID(f *testing.F) {
	for _, seed := range []string{"", "master@10.0.0.1:5050", "agent(1)@[::1]:5051#ff", "@", "a@:1#", "a@b@c:1#0#1"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		pid, err := actors.ParsePID(text)
		if err != nil {
			return
		}
		again, err := actors.ParsePID(pid.Text())
		if err != nil || again != pid {
			t.Errorf("%q parses to %+v, which formats and parses to %+v, %v", text, pid, again, err)
		}
	})
}

func TestAnyNameSurvivesText(t *testing.T) {
	for name, want := range map[string]string{
		"session-ann@example.com": "session-ann%40example.com",
		"cart/zoë #2\n":           "cart/zoë%20%232%0A",
		"100%40":                  "100%2540",
		"\xff\uFFFD":              "%FF%EF%BF%BD",
	} {
		pid := actors.PID{Name: name, Address: "host:1", Incarnation: 2}
		parsed, err := actors.ParsePID(pid.Text())
		if pid.Text() != want+"@host:1#2" || parsed != pid || err != nil || actors.NameOf(pid.Text()) != name {
			t.Errorf("%q has the text %q, which parses to %q, %v", name, pid.Text(), parsed.Name, err)
		}
	}
}
