package terminal

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/mattn/go-isatty"
	"golang.org/x/term"

	"github.com/troupe-project/troupe/cmd/internal/interrupt"
	"github.com/troupe-project/troupe/cmd/internal/target"
)

// IsAttended reports whether a user at a terminal can answer questions.
func IsAttended() bool { return isatty.IsTerminal(os.Stdin.Fd()) && isatty.IsTerminal(os.Stderr.Fd()) }

// Confirm calls Ask on a terminal. Scripts need no confirmation.
func Confirm(question string) error {
	if !IsAttended() {
		return nil
	}
	return Ask(question)
}

// Ask names the cluster, asks a question, and returns an error unless the user agrees.
func Ask(question string) error {
	fmt.Fprint(os.Stderr, target.Describe()+question+" [y/N] ")
	answer, _ := interrupt.Abandon(func() (string, error) { return bufio.NewReader(os.Stdin).ReadString('\n') })
	if answer = strings.ToLower(strings.TrimSpace(answer)); answer != "y" && answer != "yes" {
		return errors.New("nothing was changed")
	}
	return nil
}

// ReadPassword reads a line from a terminal without showing it.
func ReadPassword(terminal int) ([]byte, error) {
	state, err := term.GetState(terminal)
	if err != nil {
		return nil, err
	}
	defer term.Restore(terminal, state) // Without this, the terminal would stay silent after Ctrl-C.
	return interrupt.Abandon(func() ([]byte, error) { return term.ReadPassword(terminal) })
}
