package marathon

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/calls"
)

// marathonEmbeds are the last parts of the values that Marathon knows for the parameter embed.
var marathonEmbeds = []string{
	"", "apps", "counts", "deployments", "failures", "groups", "lastTaskFailure", "lastUnusedOffers", "pods", "readiness", "taskStats", "tasks",
}

// wantsExtensions reports whether a client knows Troupe, and therefore accepts fields that Marathon doesn't have.
func wantsExtensions(r *http.Request) bool {
	return r.Header.Get(calls.CodeHeader) != "" || slices.ContainsFunc(r.URL.Query()["embed"], func(name string) bool {
		return !slices.Contains(marathonEmbeds, name[strings.LastIndexByte(name, '.')+1:])
	})
}

// sendAs sends an object of a kind in fieldTable, or a list of them, with the fields that the client accepts.
func sendAs(w http.ResponseWriter, r *http.Request, status int, kind string, value any) {
	if !wantsExtensions(r) {
		value = json.RawMessage(filters()[kind].apply(web.PlainJSON(value)))
	}
	web.Value(w, status, value)
}

// filter contains the allowed fields of an object by their names; nil allows all.
//
// It works on the compact text from package json. Decoding that again would lose the order of the fields, and allocate for each task.
type filter map[string]allowedField

type allowedField struct {
	content   filter
	omitEmpty bool
}

// filters returns the entries of fieldTable and eventTable.
var filters = sync.OnceValue(func() map[string]filter {
	all := map[string]filter{}
	for kind := range fieldTable {
		all[kind] = filter{}
	}
	for kind := range eventTable {
		all[kind] = filter{"eventType": {}, "timestamp": {}}
	}
	for kind, f := range all {
		for entry := range strings.FieldsSeq(strings.Replace(fieldTable[kind], "+", "", 1) + eventTable[kind]) {
			name, content, _ := strings.Cut(entry, ":")
			name, omitEmpty := strings.CutSuffix(name, "?")
			f[name] = allowedField{all[content], omitEmpty}
		}
	}
	return all
})

// apply returns a value without the fields that aren't allowed.
func (f filter) apply(value []byte) []byte { return f.appendValue(make([]byte, 0, len(value)), value) }

func (f filter) appendValue(text, value []byte) []byte {
	if f == nil || len(value) <= len("{}") || value[0] != '{' && value[0] != '[' {
		return append(text, value...)
	}
	text = append(text, value[0])
	for rest := value[1:]; len(rest) > 0; {
		var name, member []byte
		if value[0] == '[' {
			member, rest = cutValue(rest)
			text = f.appendValue(appendComma(text), member)
			continue
		}
		name, rest = cutValue(rest)
		member, rest = cutValue(rest)
		text = f.appendField(text, string(name[1:len(name)-1]), member)
	}
	return append(text, value[len(value)-1])
}

// appendField appends a field to an open object, if it is allowed.
func (f filter) appendField(text []byte, name string, value []byte) []byte {
	field, allowed := f[name]
	if f != nil && !allowed {
		return text
	}
	before := len(text)
	text = append(append(append(appendComma(text), '"'), name...), `":`...)
	start := len(text)
	text = field.content.appendValue(text, value)
	if field.omitEmpty && (string(text[start:]) == "[]" || string(text[start:]) == "{}") {
		return text[:before]
	}
	return text
}

// appendComma prepares an open list or object for its next member.
func appendComma(text []byte) []byte {
	if last := text[len(text)-1]; last == '{' || last == '[' {
		return text
	}
	return append(text, ',')
}

// cutValue splits the inside of a list or object at the comma, colon or bracket that follows its first value.
func cutValue(text []byte) (value, rest []byte) {
	for i, depth := 0, 0; ; i++ {
		switch c := text[i]; {
		case c == '"':
			for i++; text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case depth == 0 && (c == ',' || c == ':' || c == '}' || c == ']'):
			return text[:i], text[i+1:]
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			depth--
		}
	}
}
