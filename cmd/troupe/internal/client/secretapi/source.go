package secretapi

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cmd/internal/interrupt"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
)

// ReadLine reads a secret line from standard input. On a terminal, it prompts for it and doesn't show it.
func ReadLine(command *cobra.Command, what string) (string, error) {
	var value []byte
	var err error
	if file, isFile := command.InOrStdin().(*os.File); isFile && term.IsTerminal(int(file.Fd())) {
		value, err = Prompt(command, int(file.Fd()), "Enter the "+what)
	} else {
		value, err = ReadValue(command.InOrStdin())
	}
	if err != nil {
		return "", fmt.Errorf("read the %s: %w", what, err)
	}
	if value = WithoutLineEnd(value); len(value) == 0 || bytes.ContainsAny(value, "\r\n") {
		return "", fmt.Errorf("expected one line with the %s on standard input", what)
	}
	return string(value), nil
}

// ReadValue reads one byte more than a secret may have, so that a longer value is refused.
func ReadValue(input io.Reader) ([]byte, error) {
	return interrupt.Abandon(func() ([]byte, error) { return io.ReadAll(io.LimitReader(input, secretstore.MaxValueBytes+1)) })
}

// Prompt reads a line from a terminal without showing it.
func Prompt(command *cobra.Command, input int, question string) ([]byte, error) {
	fmt.Fprintf(command.ErrOrStderr(), "%s: ", question)
	defer fmt.Fprintln(command.ErrOrStderr())
	return terminal.ReadPassword(input)
}

// WithoutLineEnd removes the end of a single line of text, such as a password. Keys and binary data need all their bytes.
func WithoutLineEnd(value []byte) []byte {
	if line, found := bytes.CutSuffix(value, []byte("\n")); found && utf8.Valid(line) && !bytes.ContainsAny(line, "\n\x00") {
		return bytes.TrimSuffix(line, []byte("\r"))
	}
	return value
}
