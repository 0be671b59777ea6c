package imageapi

import (
	"cmp"
	"slices"
	"strings"

	"github.com/moby/buildkit/frontend/dockerfile/command"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/buildkit/frontend/dockerfile/shell"

	"github.com/troupe-project/troupe/messages/text"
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
	dockerfile := b.DockerfileInline
	if file, _ := b.dockerfile(); dockerfile == "" && !b.IsRemote() {
		content, _ := text.ReadMarked(file) // The build reports errors.
		dockerfile = string(content)
	}
	if parsed, err := parser.Parse(strings.NewReader(dockerfile)); err == nil {
		all = imagesIn(parsed, b.Args)
	}
	for _, option := range b.Options {
		if _, image, found := strings.Cut(option, "=docker-image://"); found {
			all = append(all, image)
		}
	}
	return all
}

// imagesIn returns the images that a Dockerfile reads, without its own stages.
func imagesIn(dockerfile *parser.Result, args map[string]string) (all []string) {
	var variables []string // NAME=VALUE; the last one with a name applies
	stages, lexer := map[string]bool{}, shell.NewLex(dockerfile.EscapeToken)
	expand := func(word string) string {
		expanded, _, _ := lexer.ProcessWord(word, shell.EnvsFromSlice(variables))
		return expanded
	}
	add := func(word string) {
		if image := expand(word); image != "" && !stages[strings.ToLower(image)] {
			all = append(all, image)
		}
	}
	for _, instruction := range dockerfile.AST.Children {
		switch name, first := strings.ToLower(instruction.Value), instruction.Next; {
		case first == nil:
		case name == command.Arg:
			for word := first; word != nil; word = word.Next {
				variable, value, _ := strings.Cut(word.Value, "=")
				if value = cmp.Or(args[variable], expand(value)); value != "" {
					variables = append(variables, variable+"="+value)
				}
			}
		case name == command.From:
			add(first.Value)
			if as := first.Next; as != nil && as.Next != nil {
				stages[strings.ToLower(as.Next.Value)] = true
			}
		}
		for _, flag := range instruction.Flags {
			_, source, _ := strings.Cut(flag, "from=")
			source, _, _ = strings.Cut(source, ",")
			add(source)
		}
	}
	return all
}
