package flags

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/messages/pattern"
)

// addressParser parses master addresses in the formats in which users list and copy them: with spaces, one per line, or
// as URLs. Its errors contain no credentials, even if these are mistyped.
func addressParser(flag string) func(string) (string, error) {
	check := func(text string) error {
		_, err := zookeeper.Parse(text)
		return err
	}
	if flag == "master" {
		check = func(text string) error {
			_, err := election.ParseSource(text, election.SourceOptions{})
			return err
		}
	}
	return func(text string) (string, error) {
		if text == "" {
			return "", nil
		}
		if strings.HasPrefix(text, fileScheme) {
			return "", errors.New("nested file:// reference")
		}
		text = plainAddress(text)
		if check(text) == nil {
			return text, nil
		}
		shown := legible(text)
		if strings.HasSuffix(shown, hidden) {
			return "", fmt.Errorf("invalid address %q: expected host:port or zk://host:port,…/path", shown)
		}
		if err := check(shown); err != nil {
			return "", err
		}
		return "", fmt.Errorf("invalid address %q: expected user:password before the @", shown) // the visible part is valid
	}
}

// plainAddress converts an address to the format of Mesos.
func plainAddress(text string) string {
	scheme, credentials := "", ""
	if rest, found := strings.CutPrefix(text, zookeeper.Scheme); found {
		scheme, text = zookeeper.Scheme, rest
		at := strings.LastIndexByte(text, '@') + 1
		credentials, text = text[:at], text[at:]
	}
	servers := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(", \t\n", r) })
	if scheme == "" {
		for i, server := range servers {
			if address, isURL := strings.CutPrefix(server, "http://"); isURL {
				server, _, _ = strings.Cut(address, "/")
			}
			servers[i] = strings.TrimSuffix(server, "/")
		}
	}
	return scheme + credentials + strings.Join(servers, ",")
}

// server matches the visible part of an address: a host and an optional port.
var server = pattern.Of(`^([\w.-]+|\[[0-9a-fA-F:.]+\])(:\d*)?$`)

// legible removes everything from an address that may be a password.
func legible(text string) string {
	scheme := ""
	if rest, found := strings.CutPrefix(text, zookeeper.Scheme); found {
		scheme, text = zookeeper.Scheme, rest
	}
	if at := strings.LastIndexByte(text, '@'); at >= 0 {
		return scheme + legible(text[at+1:])
	}
	servers, path, hasPath := strings.Cut(text, "/")
	list := strings.Split(servers, ",")
	if slices.ContainsFunc(list, func(s string) bool { return s != "" && !server().MatchString(s) }) {
		return scheme + hidden
	}
	if hasPath {
		path = "/" + path
	}
	return scheme + strings.Join(list, ",") + path
}

// login contains the credentials in a master's address, user:password@.
type login struct{ name, secret string }

// TakeLogin allows credentials in master addresses: http://user:password@host:port. They are removed from the flag's
// value, so that it can be shown.
func (s *Set) TakeLogin() { s.takesLogin = true }

// Login returns the credentials in an address.
func (s *Set) Login() (name, secret string, given bool) {
	if s.login == nil {
		return "", "", false
	}
	return s.login.name, s.login.secret, true
}

// SetLogin sets credentials from a file. Those in an address take precedence.
func (s *Set) SetLogin(name, secret string) {
	if s.login == nil {
		s.login = &login{name, secret}
	}
}

// cutLogin removes user:password@ from an address. It ignores master@host:port, which is the master's own name in
// Mesos, and zk:// URLs, whose credentials are for ZooKeeper.
func (s *Set) cutLogin(text string) string {
	if !s.takesLogin || strings.HasPrefix(text, zookeeper.Scheme) || strings.HasPrefix(text, fileScheme) {
		return text
	}
	scheme := ""
	if at := strings.Index(text, "://"); at >= 0 {
		scheme, text = text[:at+3], text[at+3:]
	}
	if first, rest, given := strings.Cut(text, "@"); given && strings.Contains(first, ":") {
		text = first + "@" + strings.ReplaceAll(rest, scheme+first+"@", "") // Each address in a list can repeat them.
	}
	at := strings.LastIndexByte(text, '@')
	name, secret, both := strings.Cut(text[:max(at, 0)], ":")
	if !both {
		return scheme + text
	}
	s.login = &login{unescape(name), unescape(secret)}
	return scheme + text[at+1:]
}

// unescape decodes URL escapes such as %40. Invalid ones stay unchanged, since users paste passwords without escaping
// them.
func unescape(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text
}
