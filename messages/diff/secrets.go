package diff

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/pattern"
)

// Hidden replaces the values of secrets.
const Hidden = "***"

const secretWords = `(?i:PASS(?:WORD|WD|PHRASE)|(?:PASS|PWD?|DSN)(?:\b|_)|SECRET|TOKEN|KEY)`

var (
	// secretName matches the names of variables and fields whose values are not shown.
	secretName = pattern.Of(secretWords)
	// embedded matches secrets that a text itself reveals as such: the password of a URL, NAME=VALUE, and USER:PASSWORD@tcp( of MySQL.
	embedded = pattern.Of(`(://[^\s:/@]*:)\S+(@)|(` + secretWords + `[\w.-]*=)(?:"[^"]*"|'[^']*'|\S+)|(\w:)[^\s:]+(@tcp\()`)
)

// shortestValue is the length from which a secret is also hidden in texts that merely contain the same characters.
const shortestValue = 4

// Secrets contains what is known about the secrets in definitions. The zero value is ready to use.
type Secrets struct {
	values []string // are hidden wherever they occur
	texts  []string // were made from a secret, so their previous versions contain its previous value
}

// Add records that a variable was inserted into a text. It ignores variables that aren't named like secrets.
func (s *Secrets) Add(name, value, text string) {
	if secretName().MatchString(name) && text != "" {
		s.values, s.texts = append(s.values, value), append(s.texts, text)
	}
}

// Hide records a text that is hidden wherever it occurs, unless it is short enough to occur by chance.
func (s *Secrets) Hide(text string) {
	if len(text) >= shortestValue {
		s.texts = append(s.texts, text)
	}
}

// HiddenIn returns the sorted names of the variables whose values Differences would hide, completely or partly.
func (s Secrets) HiddenIn(variables map[string]any) (names []string) {
	s = s.with(variables)
	for name, value := range variables {
		text, _ := value.(string)
		if _, masked := s.maskChange(name, nil, text); text != "" && masked != text {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Merge adds the secrets of other definitions.
func (s *Secrets) Merge(other Secrets) {
	s.values, s.texts = slices.Concat(s.values, other.values), slices.Concat(s.texts, other.texts)
}

// with returns the secrets together with the values of the fields that are named like secrets.
func (s Secrets) with(definitions ...any) Secrets {
	s.values = slices.Clone(s.values)
	for name, text := range textsOf(definitions) {
		if secretName().MatchString(name) {
			s.values = append(s.values, text)
		}
	}
	return s
}

// Mask returns a copy of a definition without the secrets that Differences would hide.
func Mask(definition map[string]any) map[string]any {
	_, masked := Secrets{}.with(definition).maskChange("", nil, definition)
	return masked.(map[string]any)
}

// MaskValues returns a text, such as an error message, without the known secrets.
func (s Secrets) MaskValues(text string) string {
	// The longest comes first, because one secret can contain another.
	for _, value := range slices.SortedFunc(slices.Values(s.values), func(a, b string) int { return cmp.Compare(len(b), len(a)) }) {
		if len(value) >= shortestValue {
			text = strings.ReplaceAll(text, value, Hidden)
		}
	}
	return text
}

// maskChange returns the previous and the next value of a field without secrets. If the next one was made from a
// secret, the position of the previous secret is unknown, so all texts that change are hidden completely.
func (s Secrets) maskChange(path string, before, after any) (maskedBefore, maskedAfter any) {
	isMade := func(text string) bool {
		return slices.ContainsFunc(s.texts, func(made string) bool { return strings.Contains(text, made) })
	}
	next, hasSecret := map[string]bool{}, false
	for _, text := range textsOf(after) {
		next[text], hasSecret = true, hasSecret || isMade(text)
	}
	mask := func(name string, value any) any {
		text, isText := value.(string)
		switch {
		case secretName().MatchString(name), isText && (isMade(text) || hasSecret && !next[text]):
			return Hidden
		case isText:
			return embedded().ReplaceAllString(s.MaskValues(text), "${1}${3}${4}"+Hidden+"${2}${5}")
		}
		return value
	}
	return mapScalars(path, before, mask), mapScalars(path, after, mask)
}

// textsOf iterates over all texts in a JSON value, with their names.
func textsOf(value any) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		more := true
		mapScalars("", value, func(name string, scalar any) any {
			if text, isText := scalar.(string); isText && more {
				more = yield(name, text)
			}
			return scalar
		})
	}
}

// mapScalars returns a copy of a JSON value with converted scalars. Lists of variables and of Docker's parameters
// contain pairs, in which the name or key is the name of the value.
func mapScalars(name string, value any, convert func(name string, scalar any) any) any {
	switch value := value.(type) {
	case nil:
		return nil
	case map[string]any:
		converted := map[string]any{}
		_, isPair := value["value"]
		for member, one := range value {
			within := member
			switch {
			case isPair && member == "value":
				within = fmt.Sprint(name, " ", value["name"], " ", value["key"])
			case isPair && member == "key":
				within = name
			}
			converted[member] = mapScalars(within, one, convert)
		}
		return converted
	case []any:
		converted := make([]any, len(value))
		for i, one := range value {
			converted[i] = mapScalars(name, one, convert)
		}
		return converted
	}
	return convert(name, value)
}
