package volumes

import (
	"cmp"
	"fmt"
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

// Program identifies what a command runs. It is equal for versions of one image with the same command, or with the same well-known
// database server. The arguments of other programs often select another function, as in `shop --cleanup`.
type Program struct {
	// Name is the name of the image without its registry and folder. Without an image, it is the server or the command. Name stays the
	// same if a renamed app also gets another flag, or takes its image from a mirror.
	Name string

	repository, server, command string
}

// Program returns the identity of the command.
func (c Command) Program() Program {
	program := Program{Name: path.Base(Repository(c.Image)), repository: Repository(c.Image), server: c.server()}
	if program.server == "" {
		program.command = fmt.Sprintf("%q %q %q", c.Entrypoint, c.Shell, c.Args)
	}
	if c.Image == "" {
		program.Name = cmp.Or(program.server, program.command)
	}
	return program
}

// IsDatabase reports whether the program is a well-known database server.
func (p Program) IsDatabase() bool { return p.server != "" }

// spells reports whether c starts the same program as another command. c may use another path for the program, or omit its wrapper.
func (c Command) spells(other Command) bool {
	switch own, theirs := c.Program(), other.Program(); {
	case own.repository != theirs.repository || own.server != "":
		return own == theirs
	case c.isScript() || other.isScript():
		return c.Shell == other.Shell && c.Entrypoint == other.Entrypoint
	}
	isWrapper := c.Entrypoint == other.Entrypoint || c.Shell != "" && c.Entrypoint == ""
	return slices.Equal(c.words(), other.words()) || isWrapper && slices.Equal(c.unwrapped().words(), other.unwrapped().words())
}

// server returns the well-known database server that a command starts; empty for other commands.
func (c Command) server() string {
	if c.isScript() {
		return serverInScript(c.Shell)
	}
	return cmp.Or(serverIn(c.words()), serverIn(c.unwrapped().words()))
}

// serverIn returns the server that a program starts with its arguments.
func serverIn(words []string) string {
	if len(words) == 0 || slices.ContainsFunc(words, onlyPrints) {
		return ""
	}
	switch program, args := path.Base(words[0]), words[1:]; program {
	case "etcd", "mongod", "postgres":
		return program
	case "postmaster":
		return "postgres"
	case "mysqld", "mysqld_safe", "mariadbd", "mariadbd-safe":
		return "mysqld"
	case "redis-server", "valkey-server":
		return "redis-server"
	case "pg_ctl", "pg_ctlcluster": // Their other actions only query or signal the running server.
		if slices.Contains(args, "start") || slices.Contains(args, "restart") {
			return "postgres"
		}
	case "docker-entrypoint.sh":
		return serverIn(args)
	case "gosu", "su-exec": // The first argument is a user.
		return serverIn(args[min(1, len(args)):])
	case "sh", "bash":
		if len(args) > 1 && args[0] == "-c" {
			return serverInScript(args[1])
		}
	}
	return ""
}

// serverInScript returns the server that is a script's only command, or that it ends with by exec. Scripts aren't parsed, so the name
// of a server elsewhere could be that of a user or a database.
func serverInScript(script string) string {
	last := strings.LastIndexAny(strings.TrimRight(script, "; \n"), separators)
	words := strings.Fields(strings.TrimRight(script[last+1:], "; \n"))
	if len(words) > 0 && words[0] == "exec" {
		return serverIn(words[1:])
	} else if last < 0 {
		return serverIn(words)
	}
	return ""
}

const separators = ";&|(`\n"

// isScript reports whether the command has several programs, of which any can be the server.
func (c Command) isScript() bool { return strings.ContainsAny(c.Shell, separators) }

// unwrapped omits an entrypoint that probably only prepares the container, and then runs its arguments.
func (c Command) unwrapped() Command {
	if c.Shell != "" || strings.Contains(c.Entrypoint, "entrypoint") || strings.HasSuffix(c.Entrypoint, ".sh") {
		c.Entrypoint = ""
	}
	return c
}

// servers contains the well-known database servers, by the names of their images.
var servers = map[string]string{
	"etcd": "etcd", "mariadb": "mariadbd", "mongo": "mongod", "mysql": "mysqld", "pgvector": "postgres", "postgis": "postgres",
	"postgres": "postgres", "redis": "redis-server", "timescaledb": "postgres", "valkey": "valkey-server",
}

// words returns the base name of the program, and its arguments. The command of an image is unknown here, but images are often
// named after it.
func (c Command) words() []string {
	words := c.Args
	if c.Shell != "" {
		if words = strings.Fields(c.Shell); len(words) > 0 && words[0] == "exec" {
			words = words[1:]
		}
	}
	name := path.Base(Repository(c.Image))
	program := cmp.Or(c.Entrypoint, servers[name], name)
	if c.Entrypoint == "" && len(words) > 0 && !strings.HasPrefix(words[0], "-") {
		program, words = words[0], words[1:]
	}
	return append([]string{path.Base(program)}, words...)
}

func onlyPrints(word string) bool {
	return slices.Contains([]string{"--version", "-V", "--help", "-?"}, word)
}
