// Package configfile parses and encodes the configuration files of a daemon. The configuration agent.yaml has three layers, in the order
// of their precedence:
//
//	agent.yaml         the operator's settings
//	agent.shared.yaml  the settings of `troupe host add --set`, which later hosts copy
//	agent.access.yaml  the settings of `troupe invite` and `troupe join`
//
// To get the value of a flag, call ReadConfig of a flags.Set, which knows the flag's type and aliases. Use this package directly to
// change a layer, or to tell the layers apart:
//
//	config, err := configfile.Read("/etc/troupe/agent.yaml")
//	config.Access = config.Access.With("hostname", "host2")
//	files, err := config.Encode()
package configfile

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/text"
)

// Config contains the layers of a daemon's configuration.
type Config struct {
	// Path is the name of the operator's file.
	Path                string
	Own, Shared, Access Layer
	// Errors contains the syntax errors, each with its line.
	Errors []error
	// OwnText is the operator's file with empty lines instead of those that belong to other layers, so that line numbers stay valid.
	OwnText string
	// trimmed is the operator's file without these lines.
	trimmed string
}

// SecurityFlags are the flags of the access layer for TLS and authentication. The other layers must not change their values.
var SecurityFlags = []string{
	"ssl_enabled", "ssl_support_downgrade", "ssl_ca_file", "ssl_cert_file", "ssl_key_file", "ssl_keystore_path", "invitations",
	"authenticate_agents", "authenticate_frameworks", "authenticate_http_frameworks", "authenticate_http_readonly", "authenticate_http_readwrite",
	"http_authenticators", "http_master_credentials",
}

// AccessFlags are all flags of the access layer, in the order of its file. Version 0.4.0 expects ip first.
var AccessFlags = append([]string{"ip", "advertise_ip", "behind_nat", "hostname", "master", "masters", "https_address", "https_port"}, SecurityFlags...)

func accessPath(path string) string { return strings.TrimSuffix(path, ".yaml") + ".access.yaml" }
func sharedPath(path string) string { return strings.TrimSuffix(path, ".yaml") + ".shared.yaml" }

// Paths returns the names of all files of a configuration. path is that of the operator's file.
func Paths(path string) []string { return []string{path, sharedPath(path), accessPath(path)} }

// Read reads a configuration. If none of its files exists, it returns an empty one and fs.ErrNotExist.
func Read(path string) (*Config, error) {
	contents := map[string]string{}
	var missing error
	for _, name := range Paths(path) {
		switch content, err := text.ReadFile(name); {
		case errors.Is(err, fs.ErrNotExist):
			missing = cmp.Or(missing, err)
		case err != nil:
			return &Config{Path: path}, err
		default:
			contents[name] = content
		}
	}
	if len(contents) == 0 {
		return &Config{Path: path}, missing
	}
	return Parse(path, contents), nil
}

// Parse is like Read for the decoded contents of the files, by their names in Paths.
func Parse(path string, contents map[string]string) *Config {
	embedded := splitEmbedded(contents[path])
	c := &Config{Path: path, OwnText: embedded.own, trimmed: embedded.trimmed}
	parse := func(name, content string) Layer {
		layer, err := parseLayer(name, content)
		if err != nil {
			c.Errors = append(c.Errors, err)
		}
		return layer
	}
	c.Own = parse(path, embedded.own)
	// If both places have a flag, a move was interrupted, or an earlier version has written the operator's file since then.
	c.Shared = parse(path, embedded.shared).Over(parse(sharedPath(path), contents[sharedPath(path)]))
	c.Access = parse(path, embedded.access).Over(parse(accessPath(path), contents[accessPath(path)]))
	return c
}

// File is a file to write.
type File struct{ Path, Content string }

// Encode returns the files of the access layer and the shared layer. A file without settings has no content.
func (c *Config) Encode() ([]File, error) {
	ordered := slices.Clone(c.Access)
	slices.SortStableFunc(ordered, func(a, b Setting) int { return slices.Index(AccessFlags, a.Flag) - slices.Index(AccessFlags, b.Flag) })
	// With these comments, the file can be appended to the operator's to go back to version 0.4.0.
	access, wrongAccess := ordered.Encode(accessBegin+"\n", accessEnd+"\n")
	shared, wrongShared := c.Shared.Encode("# Set by `troupe host add --set`, and copied to hosts that it adds later.\n", "")
	return []File{{accessPath(c.Path), access}, {sharedPath(c.Path), shared}}, errors.Join(wrongAccess, wrongShared)
}

// Trimmed returns the operator's file without the lines of other layers. changed is false if it has no such lines.
func (c *Config) Trimmed() (content string, changed bool) { return c.trimmed, c.trimmed != c.OwnText }
