package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/messages/text"
)

// Contexts contains named clusters and the current one, which is used if no flag or variable selects another. Users can
// also edit the file, so unknown content is preserved.
type Contexts struct {
	path string
	file yaml.Node
	contextsFile
}

type contextsFile struct {
	Current string
	// Contexts contains the values of flags, by name.
	Contexts map[string]map[string]string
}

const (
	// sshFlag names the flag with the comma-separated SSH destinations of a context.
	sshFlag = "ssh"
	// publicSetting names the setting with the public addresses of hosts behind NAT.
	publicSetting = "public"
)

// sections are the settings that the file stores outside of the contexts, where earlier versions would refuse them.
var sections = []string{sshFlag, publicSetting}

// ContextFlags are the flags that a context can set.
var ContextFlags = []string{"master", "credential", "ssl_enabled", "ssl_ca_file", "ssl_cert_file", "ssl_key_file", "marathon", "chronos", sshFlag, publicSetting}

// ReadContexts reads the user's file. If it doesn't exist, there are no contexts.
func ReadContexts() (*Contexts, error) {
	c := &Contexts{}
	folder, err := ConfigDir()
	if err != nil {
		return c, nil // Without a home directory, there is no file.
	}
	c.path = filepath.Join(folder, "troupe", "config.yaml")
	content, err := text.ReadFile(c.path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return c, nil
	}
	if err == nil {
		err = yaml.Unmarshal([]byte(content), &c.file)
	}
	if err == nil {
		err = checkContextsFormat(&c.file)
	}
	var routes struct{ SSH, Public map[string]string }
	if err == nil && len(c.file.Content) > 0 {
		err = cmp.Or(c.file.Decode(&c.contextsFile), c.file.Decode(&routes))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %s", c.path, withoutValues(err))
	}
	for name, values := range c.Contexts {
		for setting, value := range map[string]string{sshFlag: routes.SSH[name], publicSetting: routes.Public[name]} {
			if value != "" && values != nil {
				values[setting] = value
			}
		}
		for flag := range values {
			if !slices.Contains(ContextFlags, flag) {
				return nil, fmt.Errorf("%s: context %s: unknown setting %s%s; expected one of %s", c.path, name, flag, DidYouMean(flag, ContextFlags), strings.Join(ContextFlags, ", "))
			}
		}
	}
	return c, nil
}

// contextsFormat is also the format of a file without the key "format".
const contextsFormat = 1

func checkContextsFormat(file *yaml.Node) error {
	var header struct{ Format int }
	if file.Decode(&header) == nil && header.Format > contextsFormat {
		return fmt.Errorf("the file has the format %d, and this version reads only %d; upgrade troupe", header.Format, contextsFormat)
	}
	return nil
}

// withoutValues removes quoted file contents from a YAML error.
func withoutValues(err error) string {
	text := strings.Join(strings.Fields(strings.TrimPrefix(err.Error(), "yaml: ")), " ")
	var said []string
	for i, part := range strings.Split(text, "`") {
		if i%2 == 0 {
			said = append(said, part)
		}
	}
	return strings.Join(said, "…")
}

// Get returns the values of a context.
func (c *Contexts) Get(name string) (map[string]string, error) {
	if values, known := c.Contexts[name]; known {
		return values, nil
	}
	names := slices.Collect(maps.Keys(c.Contexts))
	return nil, NotFound(fmt.Errorf("context %s not found%s in %s", Printable(name), DidYouMean(name, names), c.path))
}

// Use makes a context the one that is meant.
func (c *Contexts) Use(name string) error {
	if _, err := c.Get(name); err != nil {
		return err
	}
	c.Current = name
	*member(c.root(), "current") = yaml.Node{Kind: yaml.ScalarNode, Value: name}
	return c.write()
}

// Set adds a context, or replaces it.
func (c *Contexts) Set(name string, values map[string]string) error {
	settings := maps.Clone(values)
	maps.DeleteFunc(settings, func(setting, _ string) bool { return slices.Contains(sections, setting) })
	if err := member(member(c.root(), "contexts"), name).Encode(settings); err != nil {
		return err
	}
	c.setSections(name, values)
	if c.Contexts == nil {
		c.Contexts = map[string]map[string]string{}
	}
	c.Contexts[name] = values
	return c.write()
}

func (c *Contexts) setSections(name string, values map[string]string) {
	for _, setting := range sections {
		section := member(c.root(), setting)
		removeMember(section, name)
		if values[setting] != "" {
			member(section, name).SetString(values[setting])
		}
		if len(section.Content) == 0 {
			removeMember(c.root(), setting)
		}
	}
}

// Remove forgets a context.
func (c *Contexts) Remove(name string) error {
	if _, err := c.Get(name); err != nil {
		return err
	}
	delete(c.Contexts, name)
	removeMember(member(c.root(), "contexts"), name)
	c.setSections(name, nil)
	if c.Current == name {
		removeMember(c.root(), "current")
	}
	return c.write()
}

// write leaves no half of a file. It is for the user alone: addresses may have passwords.
func (c *Contexts) write() error {
	if c.path == "" {
		return errors.New("no directory for the configuration: set XDG_CONFIG_HOME or HOME")
	}
	content, err := YAML(&c.file)
	if err != nil {
		return err
	}
	return ReplaceFile(c.path, content)
}

func (c *Contexts) root() *yaml.Node {
	if len(c.file.Content) == 0 {
		c.file = yaml.Node{Kind: yaml.DocumentNode, Content: []*yaml.Node{{Kind: yaml.MappingNode}}}
	}
	return c.file.Content[0]
}

// member is the value behind a key, which is added where it is missing.
func member(of *yaml.Node, key string) *yaml.Node {
	if of.Kind != yaml.MappingNode {
		*of = yaml.Node{Kind: yaml.MappingNode}
	}
	for i := 0; i+1 < len(of.Content); i += 2 {
		if of.Content[i].Value == key {
			return of.Content[i+1]
		}
	}
	name, value := &yaml.Node{}, &yaml.Node{}
	name.SetString(key)
	of.Content = append(of.Content, name, value)
	return value
}

func removeMember(of *yaml.Node, key string) {
	for i := 0; i+1 < len(of.Content); i += 2 {
		if of.Content[i].Value == key {
			of.Content = slices.Delete(of.Content, i, i+2)
			return
		}
	}
}

// WithoutLogin hides the user and password of an address: what stands before its last @.
func WithoutLogin(address string) string {
	at := strings.LastIndexByte(address, '@')
	if at < 0 {
		return address
	}
	scheme := ""
	if end := strings.Index(address, "://"); end >= 0 {
		scheme = address[:end+3]
	}
	return scheme + "***" + address[at:]
}
