package apply

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/text"
)

// composeExpression matches the content of ${…}: a name, and an operator with a word such as :-default.
var composeExpression = pattern.Of(`(?s)^([A-Za-z_]\w*)(?:(:?[-?+])(.*))?$`)

// composeName matches the name in $NAME.
var composeName = pattern.Of(`^[A-Za-z_]\w*`)

// interpolate replaces variables as Compose does: $NAME, ${NAME} and ${NAME:-default}, also with the operators -, :?, ?,
// :+ and +. $$ stands for a dollar sign.
func (c *compose) interpolate(given string) (string, error) {
	var expanded strings.Builder
	for {
		before, rest, found := strings.Cut(given, "$")
		expanded.WriteString(before)
		if !found {
			return expanded.String(), nil
		}
		var value string
		var err error
		switch name := composeName().FindString(rest); {
		case strings.HasPrefix(rest, "$"):
			value, given = "$", rest[1:]
		case name != "":
			value, given = c.variable(name), rest[len(name):]
		default:
			end := endOfExpression(rest)
			if end < 0 {
				return "", fmt.Errorf("invalid variable in %q; write $$ for a dollar sign", given)
			}
			value, err = c.evaluate(rest[1:end])
			given = rest[end+1:]
		}
		if err != nil {
			return "", err
		}
		expanded.WriteString(value)
	}
}

// endOfExpression returns the index of the brace that closes an expression, which can contain others; -1: there is none.
func endOfExpression(text string) int {
	depth := 0
	for i, char := range text {
		switch {
		case char == '{' && (i == 0 || text[i-1] == '$'):
			depth++
		case i == 0:
			return -1
		case char == '}':
			if depth--; depth == 0 {
				return i
			}
		}
	}
	return -1
}

// evaluate returns the value of the content of ${…}.
func (c *compose) evaluate(expression string) (result string, err error) {
	parts := composeExpression().FindStringSubmatch(expression)
	if parts == nil {
		return "", fmt.Errorf("invalid variable ${%s}", expression)
	}
	name, operator, word := parts[1], parts[2], parts[3]
	defer func() { c.secrets.Add(name, result, result) }()
	value, isSet := c.variables[name]
	isGiven := isSet && (value != "" || !strings.HasPrefix(operator, ":"))
	switch strings.TrimPrefix(operator, ":") {
	case "":
		return c.variable(name), nil
	case "+":
		if !isGiven {
			return "", nil
		}
		return c.interpolate(word)
	case "-":
		if !isGiven {
			return c.interpolate(word)
		}
	case "?":
		if !isGiven {
			return "", fmt.Errorf("variable %s has no value: %s", name, word)
		}
	}
	return value, nil
}

// variable returns the value of a variable. Like Compose, it reports those that aren't set, and uses an empty text.
func (c *compose) variable(name string) string {
	value, isSet := c.variables[name]
	if !isSet {
		c.unset[name] = true
	}
	c.secrets.Add(name, value, value) // The conversion splits texts, so only the value can be found again.
	return value
}

// expand returns a document without aliases, and with the values of its variables. Nodes keep their lines.
func (c *compose) expand(node *yaml.Node) (*yaml.Node, error) {
	node = resolved(node)
	expanded := *node
	expanded.Content = nil
	if node.Kind == yaml.ScalarNode {
		value, err := c.interpolate(node.Value)
		if err != nil {
			return nil, c.source.errorf(node, "%w", err)
		}
		if value != node.Value {
			expanded.Value = value
		}
		return &expanded, nil
	}
	for i, part := range node.Content {
		if isKey := node.Kind == yaml.MappingNode && i%2 == 0; !isKey {
			var err error
			if part, err = c.expand(part); err != nil {
				return nil, err
			}
		}
		expanded.Content = append(expanded.Content, part)
	}
	return &expanded, nil
}

// readEnvironment reads the variables for a file: those in .env next to it and, with precedence, those of the
// command.
func (c *compose) readEnvironment(environ []string) error {
	c.variables = map[string]string{}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		c.variables[name] = value
	}
	own := maps.Clone(c.variables)
	inFile, err := c.readEnvFile(filepath.Join(c.folder, ".env"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	maps.Copy(c.variables, inFile)
	maps.Copy(c.variables, own)
	return nil
}

// readEnvFile reads lines with NAME=VALUE. Values can be quoted, and contain variables unless in single quotes.
func (c *compose) readEnvFile(path string) (map[string]string, error) {
	encoded, err := cli.ReadInput(path, nil) // The path is absolute.
	if err != nil {
		return nil, err
	}
	content, err := text.Decode(encoded)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	found := map[string]string{}
	number := 0
	for line := range strings.Lines(content) {
		number++
		line = strings.TrimPrefix(text.Trim(line), "export ")
		if line == "" || line[0] == '#' {
			continue
		}
		name, value, hasValue := strings.Cut(line, "=")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		switch {
		case strings.ContainsAny(name, " \t"):
			return nil, fmt.Errorf("%s:%d: expected NAME=VALUE", path, number)
		case !hasValue:
			if value, isSet := c.variables[name]; isSet {
				found[name] = value
			}
			continue
		case strings.HasPrefix(value, "'"):
			found[name], _, _ = strings.Cut(value[1:], "'")
			continue
		case strings.HasPrefix(value, `"`):
			value = value[1:]
			end := 0
			for end < len(value) && value[end] != '"' {
				if value[end] == '\\' {
					end++
				}
				end++
			}
			value = strings.NewReplacer(`\n`, "\n", `\"`, `"`, `\\`, `\`, `\$`, "$$").Replace(value[:min(end, len(value))])
		default:
			value, _, _ = strings.Cut(value, " #")
			value = strings.TrimSpace(value)
		}
		if found[name], err = c.interpolate(value); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, number, err)
		}
	}
	return found, nil
}

// words splits a command line like Compose, which doesn't run it in a shell.
func words(line string) (all []string, err error) {
	var word strings.Builder
	isWord, quote := false, rune(0)
	escaped := false
	for _, char := range line {
		switch {
		case escaped:
			if quote == '"' && !strings.ContainsRune(`"\$`, char) {
				word.WriteByte('\\')
			}
			word.WriteRune(char)
			escaped = false
		case char == '\\' && quote != '\'':
			escaped, isWord = true, true
		case quote != 0 && char == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(char)
		case char == '\'' || char == '"':
			quote, isWord = char, true
		case strings.ContainsRune(" \t\r\n", char):
			if isWord {
				all = append(all, word.String())
			}
			word.Reset()
			isWord = false
		default:
			word.WriteRune(char)
			isWord = true
		}
	}
	if quote != 0 || escaped {
		return nil, errors.New("unfinished quotation")
	}
	if isWord {
		all = append(all, word.String())
	}
	return all, nil
}

// shellOf returns the shell command for a program and its arguments.
func shellOf(program []string) string { return "exec " + text.ShellLine(program...) }
