package daemon

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// moduleFlags contain the modules of Mesos. Troupe can't load them, but uses the settings of those that it replaces. A
// flag that names another module, such as --authorizers, is rejected.
type moduleFlags struct{ inFlag, inDirectory []module }

// module contains the settings of a module.
type module struct {
	Name       string               `json:"name"`
	Parameters oneOrMany[parameter] `json:"parameters"`
}

type parameter struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// oneOrMany is a list that can be written as its only element, as in the documentation of Mesos.
type oneOrMany[T any] []T

func (l *oneOrMany[T]) UnmarshalJSON(data []byte) error {
	if bytes.HasPrefix(data, []byte("{")) {
		data = slices.Concat([]byte("["), data, []byte("]"))
	}
	return json.Unmarshal(data, (*[]T)(l))
}

func defineModuleFlags(set *flags.Set, usage string) *moduleFlags {
	f := &moduleFlags{}
	set.JSONFunc("modules", usage, flags.Into(&f.inFlag, parseModules))
	set.TextFunc("modules_dir", "", "directory of files in the format of --modules", flags.Into(&f.inDirectory, readModules))
	return f
}

func (f *moduleFlags) check() error {
	return when(f.inFlag != nil && f.inDirectory != nil, "flags --modules and --modules_dir can't be used together")
}

// all returns the modules of both flags.
func (f *moduleFlags) all() []module { return slices.Concat(f.inFlag, f.inDirectory) }

// configure passes the parameters of a module to set.
func (f *moduleFlags) configure(name string, set func(key, value string) error) error {
	for _, module := range f.all() {
		if module.Name != name {
			continue
		}
		for _, parameter := range module.Parameters {
			if err := set(parameter.Key, parameter.Value); err != nil {
				return fmt.Errorf("flag --modules: parameter %s of %s: %w", parameter.Key, module.Name, err)
			}
		}
	}
	return nil
}

// warn logs the modules that aren't in use.
func (f *moduleFlags) warn(log zerolog.Logger, used ...string) {
	var names []string
	for _, module := range f.all() {
		if !slices.Contains(used, module.Name) {
			names = append(names, module.Name)
		}
	}
	if len(names) > 0 {
		log.Warn().Strs("modules", names).Msg("ignoring modules of Mesos, which can't be loaded")
	}
}

// parseModules parses the flag --modules of Mesos.
func parseModules(text string) ([]module, error) {
	if text == "" {
		return nil, nil
	}
	var all struct {
		Libraries oneOrMany[struct {
			Modules oneOrMany[module] `json:"modules"`
		}] `json:"libraries"`
	}
	if err := json.Unmarshal([]byte(text), &all); err != nil {
		return nil, fmt.Errorf("expected {\"libraries\":[{\"modules\":[…]}]}: %w", err)
	}
	var modules []module
	for _, library := range all.Libraries {
		modules = append(modules, library.Modules...)
	}
	return modules, nil
}

// readModules reads all files in a directory.
func readModules(directory string) (modules []module, err error) {
	if directory == "" {
		return nil, nil
	}
	entries, err := os.ReadDir(directory)
	for _, entry := range entries {
		path := filepath.Join(directory, entry.Name())
		content, unreadable := os.ReadFile(path)
		more, invalid := parseModules(string(content))
		if failure := errors.Join(unreadable, invalid); failure != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", path, failure))
		}
		modules = append(modules, more...)
	}
	return modules, err
}
