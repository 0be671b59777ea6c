package volumes

import (
	"cmp"
	"path"
	"slices"
	"strings"
)

// Command is what a container runs. Without an entrypoint, a shell command and arguments, that is the command of its image.
type Command struct {
	Image, Entrypoint string
	// Shell is a command for the shell. Args apply without one.
	Shell string
	Args  []string
}

// SameProgram reports whether a command probably starts a second copy of a running one. That is the program with the same base name
// from a version of the same image, unless it gets another subcommand or script, or only prints its version or help.
func SameProgram(own, running Command) bool {
	if Repository(own.Image) != Repository(running.Image) {
		return false
	}
	if strings.ContainsAny(own.Shell+running.Shell, ";&|(`\n") { // It is unknown which program of a script is the server.
		return own.Shell == running.Shell && own.Entrypoint == running.Entrypoint
	}
	if repeats(own.words(), running.words()) {
		return true
	}
	// An entrypoint often only prepares the container, and then runs its arguments.
	isWrapper := (own.Entrypoint == running.Entrypoint || own.Shell != "" && own.Entrypoint == "") && (running.Shell != "" || !isInterpreter(running.Entrypoint))
	own.Entrypoint, running.Entrypoint = "", ""
	return isWrapper && repeats(own.words(), running.words())
}

// servers contains the programs of well-known images that aren't named after them. Some of these names are those of a client.
var servers = map[string]string{
	"mariadb": "mariadbd", "mongo": "mongod", "mysql": "mysqld", "pgvector": "postgres", "postgis": "postgres", "redis": "redis-server",
	"timescaledb": "postgres", "valkey": "valkey-server",
}

// words returns the program and its arguments. The command of an image is unknown here, but images are often named after it.
func (c Command) words() []string {
	words := c.Args
	if c.Shell != "" {
		if words = strings.Fields(c.Shell); len(words) > 0 && words[0] == "exec" {
			words = words[1:]
		}
	}
	switch name := path.Base(Repository(c.Image)); {
	case c.Entrypoint != "":
		return append([]string{c.Entrypoint}, words...)
	case len(words) == 0 || isOption(words[0]):
		return append([]string{cmp.Or(servers[name], name)}, words...)
	}
	return words
}

// repeats decides by the first argument in which two commands differ.
func repeats(own, running []string) bool {
	if path.Base(own[0]) != path.Base(running[0]) {
		return false
	}
	n, program := 1, own[0]
	for ; n < min(len(own), len(running)) && own[n] == running[n]; n++ {
		if !isOption(own[n]) {
			program = own[n]
		}
	}
	rest, theirs := own[n:], running[n:]
	switch {
	case len(rest)+len(theirs) == 0:
		return true
	case isInterpreter(program), slices.ContainsFunc(rest, onlyPrints):
		return false
	case len(rest) == 0, len(theirs) > 0 && !isOption(theirs[0]) && isOption(own[n-1]) && !strings.Contains(own[n-1], "="): // An option has another value.
		return true
	}
	lacksSubcommand := len(theirs) > 0 && !isOption(theirs[0]) && !strings.ContainsAny(theirs[0], "./") && !slices.Contains(rest, theirs[0])
	return isOption(rest[0]) && !lacksSubcommand
}

func isOption(word string) bool { return strings.HasPrefix(word, "-") && strings.Trim(word, "-") != "" }

func onlyPrints(word string) bool {
	return slices.Contains([]string{"--version", "-version", "-V", "--help", "-help", "-?"}, word)
}

// isInterpreter reports whether a program runs other ones. Its options, such as -c, then select the program.
func isInterpreter(program string) bool {
	return slices.Contains([]string{"ash", "bash", "bun", "dash", "deno", "dotnet", "java", "node", "perl", "php", "python", "ruby", "sh", "zsh"},
		strings.TrimRight(path.Base(program), "0123456789."))
}
