package diff

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff"

	"github.com/troupe-project/troupe/messages/pattern"
)

// assignment matches the value of a setting in a configuration file that is named like a secret.
var assignment = pattern.Of(`((?i:` + strings.Join(settingWords, "|") + `\b)[\w.-]*["']?\s*[:=\s]\s*)\S.*`)

// settingWords are in the names of such settings. The last one must end a word.
var settingWords = []string{"passw", "requirepass", "secret", "token", "key"}

// withoutFiles returns a definition without the content of its volumes, and these contents by the paths in the container.
// Volumes of pods have names instead.
func withoutFiles(definition map[string]any) (rest map[string]any, files map[string]string) {
	files = map[string]string{}
	var strip func(holder map[string]any) map[string]any
	strip = func(holder map[string]any) map[string]any {
		holder = maps.Clone(holder)
		if container, found := holder["container"].(map[string]any); found {
			holder["container"] = strip(container)
		}
		volumes, found := holder["volumes"].([]any)
		if !found {
			return holder
		}
		volumes = slices.Clone(volumes)
		for i, volume := range volumes {
			fields, _ := volume.(map[string]any)
			if content, isFile := fields["content"].(string); isFile {
				files[fmt.Sprint(cmp.Or(fields["containerPath"], fields["name"]))] = content
				fields = maps.Clone(fields)
				delete(fields, "content")
				volumes[i] = fields
			}
		}
		holder["volumes"] = volumes
		return holder
	}
	return strip(definition), files
}

// fileDifferences compares configuration files line by line.
func (s Secrets) fileDifferences(before, after map[string]string) (all []Difference) {
	names := slices.Concat(slices.Collect(maps.Keys(before)), slices.Collect(maps.Keys(after)))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		was, existed := before[name]
		is, exists := after[name]
		if was == is && existed == exists {
			continue
		}
		difference := Difference{Path: "file " + name}
		if existed {
			difference.Before = countLines(was)
		}
		if exists {
			difference.After = countLines(is)
		}
		// If a variable has inserted a secret, its previous value is at an unknown place.
		if exists && !slices.ContainsFunc(s.texts, func(made string) bool { return strings.Contains(is, made) }) {
			difference.Diff = s.unified(was, is)
		}
		all = append(all, difference)
	}
	return all
}

func countLines(text string) string {
	if n := len(slices.Collect(strings.Lines(text))); n != 1 {
		return fmt.Sprintf("%d lines", n)
	}
	return "1 line"
}

// unified returns the hunks of a unified diff, without values that look like secrets.
func (s Secrets) unified(before, after string) string {
	if strings.Contains(before, "PRIVATE KEY-----") || strings.Contains(after, "PRIVATE KEY-----") {
		return Hidden + "\n"
	}
	var text strings.Builder
	for _, line := range slices.Collect(strings.Lines(udiff.Unified("", "", before, after))) {
		if text.Len() > 0 || strings.HasPrefix(line, "@@") {
			text.WriteString(s.maskLine(strings.TrimSuffix(line, "\n")) + "\n")
		}
	}
	return text.String()
}

// maskLine hides the secrets in a line of a file. The patterns need half a second for 1 MB, so they get only lines that can match.
func (s Secrets) maskLine(line string) string {
	if line = s.MaskValues(line); strings.ContainsAny(line, "@=") {
		line = embedded().ReplaceAllString(line, "${1}${3}"+Hidden+"${2}")
	}
	folded := strings.ToLower(strings.ToUpper(line)) // as (?i) does, also for letters outside of ASCII
	if slices.ContainsFunc(settingWords, func(word string) bool { return strings.Contains(folded, word) }) {
		line = assignment().ReplaceAllString(line, "${1}"+Hidden)
	}
	return line
}
