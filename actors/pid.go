package actors

import (
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf8"
)

// PID is the address of an actor. PIDs are comparable, and printed like the UPIDs of libprocess:
// "master@10.0.0.1:5050".
type PID struct {
	// Name of the actor within its node, such as "master", "agent(1)" or "stream-4".
	Name string
	// Address is the host:port of the node.
	Address string
	// Incarnation distinguishes lives of a node with the same address. A message for an earlier incarnation is dropped,
	// not delivered to its successor. Zero means any incarnation, which is used in configurations.
	Incarnation uint64
}

// IsZero reports whether p is the zero PID.
func (p PID) IsZero() bool { return p == PID{} }

// String returns name@address without the incarnation, which is the format for users and Mesos clients.
func (p PID) String() string {
	if p.IsZero() {
		return ""
	}
	return EscapeName(p.Name) + "@" + p.Address
}

// Text returns name@address#incarnation, which ParsePID parses to an equal PID.
func (p PID) Text() string {
	if p.Incarnation == 0 {
		return p.String()
	}
	return p.String() + "#" + strconv.FormatUint(p.Incarnation, 16)
}

// ValidateName returns an error for the empty name, which no actor can have.
func ValidateName(name string) error {
	if name == "" {
		return fmt.Errorf("%w: an actor's name must not be empty", ErrInvalidPID)
	}
	return nil
}

// EscapeName returns a name as it appears in the text of a PID and between nodes. Separators, control characters and
// invalid UTF-8 are percent-encoded: "ann@example.com" becomes "ann%40example.com".
func EscapeName(name string) string {
	if !strings.ContainsFunc(name, needsEscape) {
		return name
	}
	var escaped []byte
	for name != "" {
		r, size := utf8.DecodeRuneInString(name)
		if needsEscape(r) {
			escaped, size = fmt.Appendf(escaped, "%%%02X", name[0]), 1
		} else {
			escaped = append(escaped, name[:size]...)
		}
		name = name[size:]
	}
	return string(escaped)
}

func needsEscape(r rune) bool {
	switch r {
	case '@', '#', '%', utf8.RuneError:
		return true
	}
	return r <= ' '
}

// UnescapeName reverses EscapeName. It returns a text with an invalid escape sequence unchanged.
func UnescapeName(text string) string {
	if !strings.Contains(text, "%") {
		return text
	}
	if name, err := url.PathUnescape(text); err == nil {
		return name
	}
	return text
}

// ParsePID parses name@host:port with an optional #incarnation in hexadecimal. An empty text returns the zero PID.
func ParsePID(text string) (PID, error) {
	if text == "" {
		return PID{}, nil
	}
	name, address, incarnation := splitPID(text)
	if name == "" || address == "" {
		return PID{}, fmt.Errorf("%w %q: expected name@host:port", ErrInvalidPID, text)
	}
	if _, port, err := net.SplitHostPort(address); err != nil || port == "" {
		return PID{}, fmt.Errorf("%w %q: expected host:port after the @", ErrInvalidPID, text)
	}
	pid := PID{Name: UnescapeName(name), Address: address}
	if incarnation != "" {
		n, err := strconv.ParseUint(incarnation[1:], 16, 64)
		if err != nil {
			return PID{}, fmt.Errorf("%w %q: the incarnation is not a hexadecimal number", ErrInvalidPID, text)
		}
		pid.Incarnation = n
	}
	return pid, nil
}

// NameOf returns the actor's name in the text of a PID, without validating it.
func NameOf(pid string) string {
	name, _, _ := splitPID(pid)
	return UnescapeName(name)
}

// AddressOf returns the host:port in the text of a PID, without validating it; empty if there is none.
func AddressOf(pid string) string {
	_, address, _ := splitPID(pid)
	return address
}

// splitPID returns the parts of name@address#incarnation. The incarnation includes the #.
func splitPID(text string) (name, address, incarnation string) {
	if at := strings.IndexByte(text, '#'); at >= 0 {
		text, incarnation = text[:at], text[at:]
	}
	name, address, _ = strings.Cut(text, "@")
	return name, address, incarnation
}

// MustParsePID parses a PID in an actor's configuration. It panics if the PID is invalid, because this is a programming
// error. whose is the name of the actor.
func MustParsePID(whose, text string) PID {
	pid, err := ParsePID(text)
	if err != nil {
		panic(whose + ": the config has an " + err.Error())
	}
	return pid
}
