package secret

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/secretapi"
)

// source contains the flags that select the value of a secret. None contains the value itself, which would be visible in
// the list of processes and in the shell's history.
type source struct{ file, registry, user *string }

func defineSource(set *flags.Set) source {
	return source{
		file:     set.Path("file", "", "file whose exact content is the value; -: standard input"),
		registry: set.Text("registry", "", "store the value as the password of this registry of images, for Compose files and pullConfig"),
		user:     set.Text("user", "", "user name for --registry"),
	}
}

// read returns the value to store.
func (s source) read(command *cobra.Command, name string) ([]byte, error) {
	if (*s.registry == "") != (*s.user == "") {
		return nil, cli.UsageError{Err: errors.New("flags --registry and --user must be used together")}
	}
	value, err := s.input(command, name)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the value: %w", err)
	case len(value) > secretstore.MaxValueBytes:
		return nil, fmt.Errorf("the value exceeds the limit of %d KB", secretstore.MaxValueBytes>>10)
	case *s.file == "" || *s.registry != "":
		// An empty input usually comes from an unset variable or a failed command, and would break the apps.
		if value = secretapi.WithoutLineEnd(value); len(value) == 0 {
			return nil, errors.New("the value is empty; to store that, use --file with an empty file")
		}
	}
	if encoding := unusualEncoding(value); encoding != "" {
		fmt.Fprintf(command.ErrOrStderr(), "warning: the value %s, and tasks get it unchanged; most programs expect UTF-8 without a byte order mark\n", encoding)
	}
	if *s.registry != "" {
		return dockerConfig(*s.registry, *s.user, value)
	}
	return value, nil
}

func (s source) input(command *cobra.Command, name string) ([]byte, error) {
	input := command.InOrStdin()
	if *s.file != "" && *s.file != "-" {
		file, err := os.Open(*s.file)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		input = file
	} else if file, isFile := input.(*os.File); isFile && *s.file == "" && term.IsTerminal(int(file.Fd())) {
		return secretapi.Prompt(command, int(file.Fd()), "Value of "+name)
	}
	return secretapi.ReadValue(input)
}

// unusualEncoding describes the encodings that editors and shells on Windows produce; empty for others.
func unusualEncoding(value []byte) string {
	switch {
	case bytes.HasPrefix(value, []byte("\xef\xbb\xbf")):
		return "begins with a byte order mark"
	case bytes.HasPrefix(value, []byte("\xff\xfe")), bytes.HasPrefix(value, []byte("\xfe\xff")):
		return "seems to be in UTF-16"
	}
	return ""
}

// dockerConfig returns a configuration file of Docker with one login.
func dockerConfig(registry, user string, password []byte) ([]byte, error) {
	if strings.Contains(user, ":") {
		return nil, cli.UsageError{Err: errors.New("flag --user: expected a name without ':'; the password is read from standard input")}
	}
	if registry == "docker.io" {
		registry = "https://index.docker.io/v1/" // as `docker login` writes it
	}
	login := map[string]string{"auth": base64.StdEncoding.EncodeToString(append([]byte(user+":"), password...))}
	return json.Marshal(map[string]any{"auths": map[string]any{registry: login}})
}
