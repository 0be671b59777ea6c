package terminal

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/mattn/go-isatty"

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
	answer, _ := bufio.NewReader(os.Stdin).ReadString('\n')
	if answer = strings.ToLower(strings.TrimSpace(answer)); answer != "y" && answer != "yes" {
		return errors.New("nothing was changed")
	}
	return nil
}
