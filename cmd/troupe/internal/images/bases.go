package images

import (
	"cmp"
	"os"
	"slices"
	"strings"
)

// Uses reports whether the build reads one of these local images. The Dockerfile of a remote context is unknown.
func (b Build) Uses(names []string) bool {
	return slices.ContainsFunc(b.bases(), func(base string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return shortName(name) == shortName(base) })
	})
}

// shortName omits the defaults in the name of an image.
func shortName(image string) string {
	return strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(image, "docker.io/"), "library/"), ":latest")
}

// bases returns the images in FROM, COPY --from, RUN --mount and additional contexts.
func (b Build) bases() (all []string) {
	text := b.DockerfileInline
	if file, _ := b.dockerfile(); text == "" && !b.IsRemote() {
		content, _ := os.ReadFile(file) // The build reports errors.
		text = string(content)
	}
	defaults, stages := map[string]string{}, map[string]bool{}
	expand := func(word string) string {
		return os.Expand(strings.Trim(word, `"'`), func(variable string) string {
			name, fallback, _ := strings.Cut(variable, ":-")
			return cmp.Or(b.Args[name], defaults[name], fallback)
		})
	}
	for line := range strings.Lines(strings.NewReplacer("\\\r\n", "", "\\\n", "").Replace(text)) {
		words := strings.Fields(line)
		for i := 1; i < len(words); i++ {
			var image string
			switch instruction, isFlag := strings.ToUpper(words[0]), strings.HasPrefix(words[i], "--"); {
			case instruction == "ARG":
				name, value, _ := strings.Cut(words[i], "=")
				defaults[name] = cmp.Or(defaults[name], expand(value))
			case isFlag && (instruction == "COPY" || instruction == "RUN"):
				_, image, _ = strings.Cut(words[i], "from=")
				image, _, _ = strings.Cut(image, ",")
			case isFlag || instruction != "FROM" || strings.EqualFold(words[i], "AS"):
			case strings.EqualFold(words[i-1], "AS"):
				stages[strings.ToLower(words[i])] = true
			default:
				image = words[i]
			}
			if image = expand(image); image != "" && !stages[strings.ToLower(image)] {
				all = append(all, image)
			}
		}
	}
	for _, option := range b.Options {
		if _, image, found := strings.Cut(option, "=docker-image://"); found {
			all = append(all, image)
		}
	}
	return all
}
