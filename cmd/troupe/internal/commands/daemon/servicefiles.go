package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/configfile"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/durable"
)

// defaultsDir is the directory with the defaults of the troupe-* services.
const defaultsDir = "/usr/share/troupe"

// serviceFiles is the configuration of a troupe-* service. Commands change its layers Shared and Access, and then check and save it.
type serviceFiles struct {
	*configfile.Config
	daemon, defaults string
}

// readServiceFiles reads the configuration of a service below a root directory. After an error, the result is empty.
func readServiceFiles(root, daemon string) (*serviceFiles, error) {
	config, err := configfile.Read(filepath.Join(root, configDir, daemon+".yaml"))
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return &serviceFiles{config, daemon, filepath.Join(root, defaultsDir, daemon+".yaml")}, err
}

// hostConfig returns the configuration of a service of this host, which reports errors itself.
func hostConfig(daemon string) *configfile.Config {
	files, _ := readServiceFiles("/", daemon)
	return files.Config
}

// operatorFlags returns the names of the flags in a daemon's configuration, except those of invite and join.
func operatorFlags(daemon string) (names []string) {
	config := hostConfig(daemon)
	for _, setting := range config.Own.Over(config.Shared) {
		names = append(names, setting.Flag)
	}
	slices.Sort(names)
	return names
}

// flags returns the flags that the service has with a configuration file, and a function that reads the files in these flags. Unlike
// configuredWith, it ignores the environment of this process.
func (s *serviceFiles) flags(config string) (set *flags.Set, files func() error, err error) {
	set = flags.On(pflag.NewFlagSet(s.daemon, pflag.ContinueOnError))
	_, files = completion(set, s.daemon)
	return set, files, errors.Join(set.Set("defaults", s.defaults), set.ReadConfig(config), set.ReadConfig(s.defaults), set.Refused())
}

// check returns an error if the service would reject the changed configuration, or if the operator's file overrides one of the written
// settings. It lets the service's own flags read a temporary copy. more can add checks of the resulting flags, or be nil.
func (s *serviceFiles) check(written configfile.Layer, more func(set *flags.Set, files func() error) error) error {
	dir, err := os.MkdirTemp("", "troupe-config-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	files, err := s.Encode()
	for _, file := range append(files, configfile.File{Path: s.Path, Content: s.OwnText}) {
		err = errors.Join(err, durable.WriteFile(filepath.Join(dir, filepath.Base(file.Path)), []byte(file.Content), 0o600))
	}
	if err = errors.Join(append(s.Errors, err)...); err != nil {
		return err
	}
	own := filepath.Join(dir, filepath.Base(s.Path))
	set, readFiles, err := s.flags(own)
	if err == nil {
		err = checkApplied(set, written, own)
	}
	if err == nil && more != nil {
		err = set.Located(more(set, readFiles))
	}
	if err != nil {
		return errors.New(strings.ReplaceAll(err.Error(), dir, filepath.Dir(s.Path)))
	}
	return nil
}

// checkApplied returns an error if the operator's file gives one of the written flags another value.
func checkApplied(set *flags.Set, written configfile.Layer, own string) (err error) {
	for _, setting := range written {
		name := setting.Flag
		if origin := set.Origin(name); strings.HasPrefix(origin, own+":") && set.Lookup(name).Value.String() != written.Get(name) {
			err = errors.Join(err, fmt.Errorf("%s: flag --%s overrides the value that this command sets; remove the line", origin, name))
		}
	}
	return err
}

// save stores the layers Shared and Access, and then removes them from the operator's file, where version 0.4.0 stored them.
func (s *serviceFiles) save() error {
	files, err := s.Encode()
	if err = errors.Join(append(s.Errors, err)...); err != nil { // A layer with an error is incomplete.
		return err
	}
	// The operator's file exists from the first write on, and its permissions also protect the secrets in the other files.
	create := durable.File{Path: s.Path, Mode: 0o644, Existing: durable.Refuse}
	if err := create.Stream(func(file *os.File) error { return file.Chmod(0o644) }); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	model, err := os.Stat(s.Path)
	if err != nil {
		return err
	}
	for _, file := range files {
		if _, err := os.Stat(file.Path); file.Content == "" && err != nil {
			continue
		}
		if err := writeLike(model, file); err != nil {
			return err
		}
	}
	if content, changed := s.Trimmed(); changed {
		return writeHostFile(s.Path, []byte(content), 0o644)
	}
	return nil
}

// writeLike stores a file with the owner, group and mode of the model.
func writeLike(model fs.FileInfo, file configfile.File) error {
	return durable.File{Path: file.Path, Mode: 0o600}.Stream(func(to *os.File) error {
		owner := model.Sys().(*syscall.Stat_t)
		_, err := to.WriteString(file.Content)
		return errors.Join(err, to.Chown(int(owner.Uid), int(owner.Gid)), to.Chmod(model.Mode().Perm()))
	})
}
