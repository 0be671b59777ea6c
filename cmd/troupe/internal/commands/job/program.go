package job

import (
	"path"
	"slices"
	"strings"
)

// wrappers are programs that run another one, with their options that take a value, and the number of arguments before
// the other program.
var wrappers = map[string]struct {
	options   string
	arguments int
}{
	"chronic": {}, "chrt": {"", 1}, "cronic": {}, "doas": {"u", 0}, "env": {"uC", 0}, "exec": {"a", 0}, "flock": {"wE", 1}, "ionice": {"cnp", 0},
	"nice": {"n", 0}, "nohup": {}, "runuser": {"ugG", 0}, "setsid": {}, "stdbuf": {"ioe", 0}, "sudo": {"ugCD", 0}, "systemd-cat": {"tp", 0},
	"taskset": {"", 1}, "time": {"fo", 0}, "timeout": {"ks", 1},
}

var (
	shells       = []string{"sh", "bash", "dash", "ksh", "zsh", "su"}
	interpreters = []string{"python", "python2", "python3", "perl", "ruby", "php", "node", "java"}
	keywords     = []string{"if", "then", "else", "elif", "fi", "while", "until", "do", "done", "!", "{", "}"}
	// preparations are commands that usually precede the main command of a line.
	preparations = []string{"[", "[[", "test", "cd", ".", "source", "set", "export", "umask", "ulimit", "sleep", "command", "which", "type", "true", ":", "exit"}
)

// nameOf returns the name of a command's main program, with characters that are valid in job names.
func nameOf(command string) string {
	for _, isPreparation := range []bool{false, true} {
		for _, words := range simpleCommands(command) {
			name := programOf(words)
			if slices.Contains(preparations, name) != isPreparation {
				continue
			}
			if name = strings.Trim(notInNames().ReplaceAllString(name, "-"), "-."); name != "" {
				return name[:min(len(name), 100)]
			}
		}
	}
	return "job"
}

// programOf returns the program that a simple command runs, ignoring wrappers; "" if there is none.
func programOf(words []string) string {
	for len(words) > 0 {
		word := words[0]
		words = words[1:]
		name := path.Base(word)
		wrapper, isWrapper := wrappers[name]
		switch {
		case slices.Contains(keywords, word), assignment().MatchString(word):
		case isWrapper:
			words = withoutOptions(words, wrapper.options)
			words = words[min(wrapper.arguments, len(words)):]
		case slices.Contains(shells, name) && slices.Contains(words, "-c"):
			if at := slices.Index(words, "-c") + 1; at < len(words) {
				return nameOf(words[at])
			}
			return name
		case slices.Contains(shells, name), slices.Contains(interpreters, name):
			if at := slices.IndexFunc(words, func(word string) bool { return word == "-m" || word == "-jar" }); at >= 0 && at+1 < len(words) {
				return path.Base(words[at+1])
			}
			if words = withoutOptions(words, ""); len(words) > 0 && !strings.ContainsAny(words[0], " ;") {
				return path.Base(words[0])
			}
			return name
		default:
			return name
		}
	}
	return ""
}

// withoutOptions removes leading options. Those in withValue take a value.
func withoutOptions(words []string, withValue string) []string {
	for len(words) > 0 && strings.HasPrefix(words[0], "-") {
		option := words[0]
		words = words[1:]
		if option == "--" {
			break
		}
		if len(option) == 2 && strings.Contains(withValue, option[1:]) && len(words) > 0 {
			words = words[1:]
		}
	}
	return words
}

// simpleCommands splits a shell command line at its operators. It removes quotation marks, and keeps substitutions
// within their words.
func simpleCommands(line string) (commands [][]string) {
	var words []string
	var word strings.Builder
	isWord, depth, quote := false, 0, byte(0)
	end := func() {
		if isWord {
			words = append(words, word.String())
		}
		word.Reset()
		isWord = false
	}
	for i := 0; i < len(line); i++ {
		char := line[i]
		switch {
		case char == '\\' && quote != '\'' && i+1 < len(line):
			i++
			word.WriteByte(line[i])
			isWord = true
		case quote != 0 && char == quote:
			quote = 0
		case quote == 0 && strings.IndexByte("'\"`", char) >= 0:
			quote, isWord = char, true
		case quote != 0:
			word.WriteByte(char)
		case char == '(' && (depth > 0 || strings.HasSuffix(word.String(), "$")):
			depth++
		case char == ')' && depth > 0:
			depth--
		case depth > 0:
		case char == ' ' || char == '\t':
			end()
		case strings.IndexByte(";&|()\n", char) >= 0:
			end()
			commands, words = append(commands, words), nil
		default:
			word.WriteByte(char)
			isWord = true
		}
	}
	end()
	return append(commands, words)
}
