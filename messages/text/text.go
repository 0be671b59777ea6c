// Package text reads text files regardless of the editor that wrote them: with or without a byte-order mark, in UTF-8
// or UTF-16, and with the line endings of Windows, Linux or classic Mac OS. All text files that Troupe reads use this
// package.
package text

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	marked "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrEncoding is returned if the encoding of a text can't be determined reliably.
var ErrEncoding = errors.New("not UTF-8")

// NewReader returns the contents of in as UTF-8, without a byte-order mark. Data without a mark is not changed.
func NewReader(in io.Reader) io.Reader {
	return transform.NewReader(in, marked.BOMOverride(transform.Nop))
}

// HasMark reports whether content begins with a byte-order mark that NewReader supports. Valid JSON, protobuf and PEM
// data never does.
func HasMark(content []byte) bool {
	return slices.ContainsFunc([]string{"\ufeff", "\xff\xfe", "\xfe\xff"}, func(mark string) bool { return bytes.HasPrefix(content, []byte(mark)) })
}

// ReadMarked returns the contents of a file whose encoding doesn't matter unless it has a byte-order mark, such as
// certificates with comments. It has the same limit as ReadFile.
func ReadMarked(path string) ([]byte, error) {
	content, err := readLimited(path)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(NewReader(bytes.NewReader(content)))
}

// largestFile keeps a wrong path, such as that of a device or an archive, from filling the memory.
const largestFile = 64 << 20

func readLimited(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, largestFile+1))
	if len(content) > largestFile {
		return nil, fmt.Errorf("%s is larger than %d MB; check the path", path, largestFile>>20)
	}
	return content, err
}

// ReadFile reads a text file of up to 64 MB like Decode.
func ReadFile(path string) (string, error) {
	content, err := readLimited(path)
	if err != nil {
		return "", err
	}
	decoded, err := Decode(content)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", path, err)
	}
	return decoded, nil
}

// Temporary is added to the name of a file while ReplaceFile writes it, followed by a random number.
const Temporary = ".tmp"

// ReplaceFile atomically replaces a file, so that readers never see partial content, even if several processes replace it.
// It doesn't sync, so a power cut can leave the file empty. Files that must not be lost need package durable.
func ReplaceFile(path string, content []byte, mode fs.FileMode) error {
	own := fmt.Sprintf("%s%s%x", path, Temporary, rand.Uint64())
	err := os.WriteFile(own, content, mode)
	if err == nil {
		err = os.Rename(own, path)
	}
	if err != nil {
		os.Remove(own) // A full disk can leave a part.
	}
	return err
}

// Decode converts text to UTF-8 without a byte-order mark, with lines that end in \n. Other encodings are rejected,
// since guessing them could change characters. The error wraps ErrEncoding and doesn't contain the text.
func Decode(content []byte) (string, error) {
	const advice = "save it as UTF-8"
	if bytes.HasPrefix(content, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(content, []byte("\x00\x00\xfe\xff")) {
		return "", fmt.Errorf("%w: it is in UTF-32; %s", ErrEncoding, advice)
	}
	decoded, _, err := transform.Bytes(marked.BOMOverride(transform.Nop), content)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrEncoding, err)
	}
	if bytes.IndexByte(decoded, 0) >= 0 {
		return "", fmt.Errorf("%w: it is in UTF-16 without a byte-order mark, or not text; %s", ErrEncoding, advice)
	}
	if !utf8.Valid(decoded) {
		valid := bytes.ToValidUTF8(decoded, []byte{0})
		line := 1 + bytes.Count(valid[:bytes.IndexByte(valid, 0)], []byte("\n"))
		return "", fmt.Errorf("%w: line %d is in an older encoding, such as Windows-1252; %s", ErrEncoding, line, advice)
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(decoded)), nil
}

// DecodeJSON is like Decode for JSON. The error contains the line of the first syntax error, but not the text.
func DecodeJSON(content []byte) (string, error) {
	decoded, err := Decode(content)
	if err != nil {
		return "", err
	}
	if Trim(decoded) == "" {
		return "", errors.New("it is empty")
	}
	var syntax *json.SyntaxError
	if err := json.Unmarshal([]byte(decoded), new(json.RawMessage)); errors.As(err, &syntax) {
		return "", fmt.Errorf("invalid JSON from line %d", 1+strings.Count(decoded[:syntax.Offset], "\n"))
	}
	return decoded, nil
}

// Trim removes invisible characters at both ends: all types of spaces and line ends, and zero-width characters.
func Trim(text string) string {
	return strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
}

// SplitList splits a list at commas and line ends. It ignores surrounding spaces and empty items.
func SplitList(list string) []string {
	var items []string
	for item := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' || r == '\n' }) {
		if item = Trim(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// Printable replaces the characters that could break the line or control the terminal.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if IsControl(r) {
			return '?'
		}
		return r
	}, text)
}

// IsControl reports whether a character controls the terminal or changes the direction of text.
func IsControl(r rune) bool { return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) }

// FirstLine returns the first line of a message without further details, such as memory statistics.
func FirstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}

// JSON encodes a value without escaping & and <, which are frequent in commands.
func JSON(value any) ([]byte, error) {
	var written bytes.Buffer
	encoder := json.NewEncoder(&written)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return bytes.TrimSuffix(written.Bytes(), []byte("\n")), err
}

// RepeatedKeys returns the paths of keys that occur more than once in an object, such as "container.docker". Decoders
// use the last value. For invalid JSON, it returns nothing.
func RepeatedKeys(plain string) []string {
	if !json.Valid([]byte(plain)) {
		return nil
	}
	decoder := json.NewDecoder(strings.NewReader(plain))
	var repeated []string
	var read func(at string)
	read = func(at string) {
		token, _ := decoder.Token() // valid text has no errors
		keys := map[string]bool{}
		for token == json.Delim('{') && decoder.More() {
			key, _ := decoder.Token()
			here := strings.TrimPrefix(at+"."+key.(string), ".")
			if keys[here] {
				repeated = append(repeated, here)
			}
			keys[here] = true
			read(here)
		}
		for token == json.Delim('[') && decoder.More() {
			read(at)
		}
		if token == json.Delim('{') || token == json.Delim('[') {
			decoder.Token()
		}
	}
	read("")
	return repeated
}

// Quote quotes a text for a shell.
func Quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// ShellLine formats a command for a shell, and only quotes words if necessary.
func ShellLine(words ...string) string {
	line := make([]string, len(words))
	for i, word := range words {
		line[i] = word
		if word == "" || strings.ContainsFunc(word, isSpecial) {
			line[i] = Quote(word)
		}
	}
	return strings.Join(line, " ")
}

func isSpecial(r rune) bool {
	return !strings.ContainsRune("/.-_:@%+=,", r) && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
}

// DidYouMean returns " (did you mean …?)" if one of the words is similar to the typed one, otherwise an empty string.
func DidYouMean(typed string, words []string) string {
	if best := closest(typed, words, 1+len(typed)/3); best != "" {
		return " (did you mean " + best + "?)"
	}
	return ""
}

// Nearest returns the word that only differs from the typed one in case, as its plural, or by one typo (two in a long
// word); empty if there is none.
func Nearest(typed string, words []string) string {
	if stem, isSingular := strings.CutSuffix(strings.ToLower(typed), "y"); isSingular {
		if plural := closest(stem+"ies", words, 0); plural != "" {
			return plural
		}
	}
	if len(typed) < 8 {
		return closest(typed, words, 1)
	}
	return closest(typed, words, 2)
}

// closest returns the first word with the fewest slips, if there are not more than this.
func closest(typed string, words []string, most int) (best string) {
	for _, word := range words {
		if n := slips(typed, word); n <= most {
			best, most = word, n-1
		}
	}
	return best
}

// slips returns the number of letters to insert, remove, replace or swap to convert one word to the other.
func slips(a, b string) int {
	a, b = strings.ToLower(a), strings.ToLower(b)
	before, last, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := range len(a) {
		row[0] = i + 1
		for j := range len(b) {
			replaced := last[j]
			if a[i] != b[j] {
				replaced++
			}
			row[j+1] = min(replaced, last[j+1]+1, row[j]+1)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], before[j-1]+1)
			}
		}
		before, last, row = last, row, before
	}
	return last[len(b)]
}
