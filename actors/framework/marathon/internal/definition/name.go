package definition

import (
	"slices"
	"strings"
)

// Allowed characters of names.
const (
	Lower  = "abcdefghijklmnopqrstuvwxyz"
	Upper  = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	Digits = "0123456789"
)

// ConsistsOf reports whether a text contains only these characters. It replaces regular expressions, which would have
// to be compiled at every start.
func ConsistsOf(text, characters string) bool { return strings.Trim(text, characters) == "" }

// isName reports whether a text consists of lower-case letters and digits, with the given characters allowed between
// them.
func isName(text, signs string) bool {
	return text != "" && strings.Trim(text, signs) == text && ConsistsOf(text, Lower+Digits+signs)
}

// Segments returns the parts of an absolute ID.
func Segments(id string) []string { return strings.Split(strings.TrimPrefix(id, "/"), "/") }

// Hostname converts an app ID to a domain name: /shop/web becomes web.shop.
func Hostname(id string) string {
	parts := Segments(id)
	slices.Reverse(parts)
	return strings.Join(parts, ".")
}

// FlatID converts the ID of an app or volume to a file name.
func FlatID(id string) string { return strings.Join(Segments(id), "_") }

// GroupRole returns the role for apps in a group; empty for apps outside of groups.
func GroupRole(id string) string {
	if parts := Segments(id); len(parts) > 1 {
		return parts[0]
	}
	return ""
}
