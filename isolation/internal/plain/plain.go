// Package plain converts numbers and splits text into fields, like strconv and strings. Only the shim and the packages
// that it imports use it.
//
// The replacement is necessary because of the order in which Go initializes packages. The packages strconv, strings and
// bytes depend on unicode/utf8, which comes late in the order of import paths. A shim that imports them would start
// only after the initialization of os, crypto and half of the other packages in the binary. This would take a
// millisecond per launch, and memory for each running task. Package plain depends only on syscall.
package plain

import "errors"

// ErrNumber means that a text is not a valid number, or is out of range.
var ErrNumber = errors.New("not a number")

// Uint formats a number in decimal.
func Uint(n uint64) string {
	var digits [20]byte
	at := len(digits)
	for {
		at--
		digits[at] = byte('0' + n%10)
		if n /= 10; n == 0 {
			return string(digits[at:])
		}
	}
}

// Int formats a number in decimal.
func Int(n int) string {
	if n < 0 {
		return "-" + Uint(-uint64(n))
	}
	return Uint(uint64(n))
}

// ParseUint parses a number without a sign. The base can be up to 16.
func ParseUint(text string, base uint64) (uint64, error) {
	if text == "" {
		return 0, ErrNumber
	}
	var n uint64
	for i := range len(text) {
		digit := uint64(text[i])
		switch {
		case '0' <= digit && digit <= '9':
			digit -= '0'
		case 'a' <= digit && digit <= 'f':
			digit -= 'a' - 10
		default:
			return 0, ErrNumber
		}
		const largest = 1<<64 - 1
		if digit >= base || n > (largest-digit)/base {
			return 0, ErrNumber
		}
		n = n*base + digit
	}
	return n, nil
}

// ParseInt parses a decimal number with an optional minus sign.
func ParseInt(text string) (int64, error) {
	const largest = 1<<63 - 1
	digits, negative := text, false
	if text != "" && text[0] == '-' {
		digits, negative = text[1:], true
	}
	n, err := ParseUint(digits, 10)
	switch {
	case err != nil:
		return 0, err
	case negative && n <= largest+1:
		return -int64(n), nil
	case n <= largest:
		return int64(n), nil
	}
	return 0, ErrNumber
}

// Index returns the position of the first occurrence of a byte in text, or -1.
func Index(text string, wanted byte) int {
	for i := range len(text) {
		if text[i] == wanted {
			return i
		}
	}
	return -1
}

// Fields splits text at spaces, tabs and newlines.
func Fields(text string) []string {
	var fields []string
	start := -1
	for i := range len(text) {
		blank := text[i] == ' ' || text[i] == '\n' || text[i] == '\t'
		switch {
		case blank && start >= 0:
			fields = append(fields, text[start:i])
			start = -1
		case !blank && start < 0:
			start = i
		}
	}
	if start >= 0 {
		fields = append(fields, text[start:])
	}
	return fields
}
