package volumes

import (
	"cmp"
	"maps"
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

// SameProgram reports whether a command probably starts a second copy of a running one, from a version of the same image. That is
// the same command, with any path of its program. For a well-known database server, the arguments can differ too. Those of other
// programs often select another function, as in `shop --cleanup`.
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
	// An entrypoint often only prepares the container, and then runs its arguments. Those of a shell are its own.
	isShell := running.Shell == "" && slices.Contains([]string{"sh", "bash"}, path.Base(running.Entrypoint))
	isWrapper := !isShell && (own.Entrypoint == running.Entrypoint || own.Shell != "" && own.Entrypoint == "")
	own.Entrypoint, running.Entrypoint = "", ""
	return isWrapper && repeats(own.words(), running.words())
}

// servers contains the well-known database servers, by the names of their images.
var servers = map[string]string{
	"etcd": "etcd", "mariadb": "mariadbd", "mongo": "mongod", "mysql": "mysqld", "pgvector": "postgres", "postgis": "postgres",
	"postgres": "postgres", "redis": "redis-server", "timescaledb": "postgres", "valkey": "valkey-server",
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
	case len(words) == 0 || strings.HasPrefix(words[0], "-"):
		return append([]string{cmp.Or(servers[name], name)}, words...)
	}
	return words
}

func repeats(own, running []string) bool {
	program := path.Base(own[0])
	return program == path.Base(running[0]) && (slices.Equal(own[1:], running[1:]) || isServer(program) && !slices.ContainsFunc(own, onlyPrints))
}

func isServer(program string) bool {
	return slices.Contains(slices.Sorted(maps.Values(servers)), program)
}

func onlyPrints(word string) bool {
	return slices.Contains([]string{"--version", "-V", "--help", "-?"}, word)
}
