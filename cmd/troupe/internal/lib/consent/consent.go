// Package consent lets the user of a command accept the consequences of a change. A terminal asks. A script must name them with
// --accept, and otherwise exits with status 5.
//
//	user := consent.Define(command)
//	err := user.Do(ctx, func(ctx context.Context) error { return client.Delete(ctx, id) })
//
// The servers find the consequences; see package consequence.
package consent

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	"github.com/troupe-project/troupe/messages/consequence"
	"github.com/troupe-project/troupe/messages/text"
)

// Consent contains what the user has accepted so far. The zero value has accepted nothing.
type Consent struct {
	keys []string
	// isNamed reports whether --yes accepts a consequence; nil if it accepts none.
	isNamed func(*consequence.Consequence) bool
}

// Define defines the flag --accept.
func Define(command *cobra.Command) *Consent {
	c := &Consent{}
	command.Flags().Var((*keysFlag)(c), "accept", "consequence to accept without asking, as KIND:SUBJECT; can be repeated")
	return c
}

type keysFlag Consent

func (f *keysFlag) String() string { return strings.Join(f.keys, ",") }
func (f *keysFlag) Type() string   { return "stringArray" }

func (f *keysFlag) Set(key string) error {
	f.keys = append(f.keys, key)
	return consequence.CheckKey(key)
}

// AcceptNamed accepts the consequences that the command line itself names, such as the deletion of the volume in its argument.
// Commands call it for --yes, and after their own question.
func (c *Consent) AcceptNamed(isNamed func(*consequence.Consequence) bool) { c.isNamed = isNamed }

// Require returns an error unless the user accepts all consequences. A command with several steps calls it with those of its plan,
// before the first step.
func (c *Consent) Require(all []*consequence.Consequence) error {
	var missing []*consequence.Consequence
	var lines strings.Builder
	for _, one := range c.acceptance().Missing(all) {
		if c.isNamed == nil || !c.isNamed(one) {
			missing = append(missing, one)
			lines.WriteString("! " + cli.Printable(one.Text) + "\n")
		}
	}
	if missing != nil && !terminal.IsAttended() {
		var flags []string
		for _, key := range consequence.Keys(missing) {
			flags = append(flags, "--accept="+cli.Printable(key))
		}
		return cli.ForScripts(cli.Refused(errors.New("nothing was changed, because the change has consequences:\n" + lines.String() +
			"To accept them, repeat the command with " + text.ShellLine(flags...))))
	} else if missing != nil {
		if err := terminal.Confirm(lines.String() + "Continue?"); err != nil {
			return err
		}
	}
	c.keys = append(c.keys, consequence.Keys(c.acceptance().Missing(all))...)
	return nil
}

// Do calls change, whose requests accept what the user has accepted. If a server refuses one because of other consequences, Do asks the
// user, and calls change again.
func (c *Consent) Do(ctx context.Context, change func(context.Context) error) error {
	for {
		err := change(rest.Accepting(ctx, c.acceptance()))
		missing := c.acceptance().Missing(rest.Unaccepted(err))
		if missing == nil {
			return err
		}
		if err := c.Require(missing); err != nil {
			return err
		}
	}
}

func (c *Consent) acceptance() *consequence.Acceptance { return &consequence.Acceptance{Keys: c.keys} }
