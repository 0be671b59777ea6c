package secretapi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/troupe-project/troupe/cluster/secretstore"
)

// ReadLine reads a secret line from standard input. On a terminal, it prompts for it and doesn't show it.
func ReadLine(command *cobra.Command, what string) (string, error) {
	var value []byte
	var err error
	if file, isFile := command.InOrStdin().(*os.File); isFile && term.IsTerminal(int(file.Fd())) {
		value, err = Prompt(command, int(file.Fd()), "Enter the "+what)
	} else {
		value, err = io.ReadAll(io.LimitReader(command.InOrStdin(), secretstore.MaxValueBytes))
	}
	if err != nil {
		return "", fmt.Errorf("read the %s: %w", what, err)
	}
	if value = WithoutLineEnd(value); len(value) == 0 || bytes.ContainsAny(value, "\r\n") {
		return "", fmt.Errorf("expected one line with the %s on standard input", what)
	}
	return string(value), nil
}

// Prompt reads a line from a terminal without showing it.
func Prompt(command *cobra.Command, terminal int, question string) (value []byte, err error) {
	state, err := term.GetState(terminal)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(command.ErrOrStderr(), "%s: ", question)
	defer fmt.Fprintln(command.ErrOrStderr())
	type line struct {
		value []byte
		err   error
	}
	typed := make(chan line, 1)
	go func() {
		value, err := term.ReadPassword(terminal)
		typed <- line{value, err}
	}()
	select {
	case got := <-typed:
		return got.value, got.err
	case <-command.Context().Done(): // Without this, the terminal would stay silent after Ctrl-C.
		return nil, errors.Join(command.Context().Err(), term.Restore(terminal, state))
	}
}

// WithoutLineEnd removes the end of a single line of text, such as a password. Keys and binary data need all their bytes.
func WithoutLineEnd(value []byte) []byte {
	if line, found := bytes.CutSuffix(value, []byte("\n")); found && utf8.Valid(line) && !bytes.ContainsAny(line, "\n\x00") {
		return bytes.TrimSuffix(line, []byte("\r"))
	}
	return value
}
