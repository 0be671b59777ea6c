package operator

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/clienttoken"
	"github.com/troupe-project/troupe/cmd/troupe/internal/userfile"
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
	}
	for setting, content := range map[string][]byte{"credential": token.Credential, "ssl_ca_file": token.Authority} {
		if values[setting], err = userfile.OfContext(tokenFiles[setting], name); err != nil {
			return err
		}
		if err := userfile.Replace(values[setting], content); err != nil {
			return err
		}
	}
	return nil
}

// removeContext removes a context and the files of its token.
func removeContext(contexts *cli.Contexts, name string) error {
	if err := contexts.Remove(name); err != nil {
		return err
	}
	for setting, kind := range tokenFiles {
		path, err := userfile.OfContext(kind, name)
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
