package operator

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/clienttoken"
	"github.com/troupe-project/troupe/messages/durable"
)

// tokenFiles maps the settings that a token provides to the kinds of the files that store them.
var tokenFiles = map[string]string{"credential": "credential", "ssl_ca_file": "authority"}

// storeToken writes the files of a token for a context, and adds their paths to its values. The text "-" means input.
func storeToken(contexts *cli.Contexts, name, text string, input io.Reader, values map[string]string) error {
	if values["credential"] != "" || values["ssl_ca_file"] != "" {
		return cli.UsageError{Err: errors.New("flag --token contains the credential and the CA certificate; leave out --credential and --ssl_ca_file")}
	}
	if text == "-" {
		content, err := io.ReadAll(io.LimitReader(input, 1<<16))
		if err != nil {
			return fmt.Errorf("read the token: %w", err)
		}
		text = string(content)
	}
	token, err := clienttoken.Parse(text)
	if err != nil {
		return cli.UsageError{Err: fmt.Errorf("flag --token: %w", err)}
	}
	// The cluster has chosen the name, so it may be that of a context which the user wants to keep.
	if present, exists := contexts.Contexts[name]; exists {
		if authority, _ := os.ReadFile(present["ssl_ca_file"]); !bytes.Equal(authority, token.Authority) {
			return fmt.Errorf("context %s belongs to another cluster; choose another name, or run `troupe context remove %[1]s` first", cli.Printable(name))
		}
		if displacesAdmin(present, values, token) {
			return fmt.Errorf("context %s has an administrator's credential and SSH destinations, which this login would replace; "+
				"choose another name, or run `troupe context remove %[1]s` first", cli.Printable(name))
		}
	}
	for setting, content := range map[string][]byte{"credential": token.Credential, "ssl_ca_file": token.Authority} {
		if values[setting], err = cli.OfContext(tokenFiles[setting], name); err != nil {
			return err
		}
		if err := cli.ReplaceFile(values[setting], content); err != nil {
			return err
		}
	}
	return nil
}

// displacesAdmin reports whether another client's login would replace a context of `troupe host add`. A renewal keeps the SSH destinations.
func displacesAdmin(present, values map[string]string, token clienttoken.Token) bool {
	credential, _ := os.ReadFile(present["credential"]) // Without the file, nothing is lost.
	principal, _, _ := strings.Cut(string(credential), " ")
	isAdmin := strings.HasPrefix(principal, "root@") && present["ssh"] != ""
	return isAdmin && present["ssh"] != values["ssh"] && !bytes.HasPrefix(token.Credential, []byte(principal+" "))
}

// contextFiles maps the kinds of files that are named after a context to the settings that refer to them.
var contextFiles = map[string]string{"credential": "credential", "login": "credential", "authority": "ssl_ca_file"}

// renameContext also moves the files of a context, which a later context with the former name would overwrite. It removes the former context
// last, so an interruption loses nothing.
func renameContext(contexts *cli.Contexts, name, newName string) error {
	values, err := contexts.Get(name)
	if err != nil {
		return err
	}
	if newName == "" {
		return cli.UsageError{Err: errors.New("the new name is empty")}
	}
	for other := range contexts.Contexts {
		if strings.EqualFold(other, newName) { // On macOS and Windows, both names would share their files.
			return cli.Refused(fmt.Errorf("context %s already exists; choose another name", cli.Printable(other)))
		}
	}
	values = maps.Clone(values)
	for kind, setting := range contextFiles {
		if path, err := cli.OfContext(kind, name); err != nil || path != values[setting] {
			continue
		}
		content, err := os.ReadFile(values[setting])
		if err != nil {
			return err
		}
		values[setting], _ = cli.OfContext(kind, newName) // It has succeeded above.
		if err := cli.ReplaceFile(values[setting], content); err != nil {
			return err
		}
	}
	if err = contexts.Set(newName, values); err == nil && contexts.Current == name {
		err = contexts.Use(newName)
	}
	if err != nil {
		return err
	}
	return removeContext(contexts, name)
}

// removeContext removes a context and its files.
func removeContext(contexts *cli.Contexts, name string) error {
	if err := contexts.Remove(name); err != nil {
		return err
	}
	for kind, setting := range contextFiles {
		path, err := cli.OfContext(kind, name)
		if err != nil {
			return err
		}
		isShared := false
		for _, values := range contexts.Contexts {
			isShared = isShared || values[setting] == path
		}
		if isShared {
			continue
		}
		if err := durable.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
