package cli

import (
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/troupe-project/troupe/messages/durable"
)

// pinnedDir replaces the directory of the environment; empty: none.
var pinnedDir string

// PinConfigDir makes this process use a directory for the user's configuration, whatever HOME and XDG_CONFIG_HOME are. Call it first.
func PinConfigDir(dir string) { pinnedDir = dir }

// ConfigDir returns the directory for the user's configuration.
func ConfigDir() (string, error) {
	if pinnedDir != "" {
		return pinnedDir, nil
	}
	return os.UserConfigDir()
}

// ReplaceFile atomically replaces a file that only the user can read. It creates missing directories.
func ReplaceFile(path string, content []byte) error {
	return durable.File{Path: path, Mode: 0o600, FolderMode: 0o700}.Write(content)
}

// OfContext returns the path of a file that belongs to a context, next to the list of contexts.
func OfContext(kind, context string) (string, error) {
	folder, err := ConfigDir()
	if err != nil {
		return "", err
	}
	name := url.PathEscape(context)
	if runtime.GOOS == "windows" { // A context can be named host:port.
		name = strings.ReplaceAll(name, ":", "%3A")
	}
	return filepath.Join(folder, "troupe", kind+"-"+name), nil
}
