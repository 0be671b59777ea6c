// Package consent lets the user of a command accept the consequences of a change. A terminal asks. A script must name them with
// --accept, and otherwise exits with status 5.
//
//	user := consent.Define(set)
//	err := user.Do(ctx, func(ctx context.Context) error { return client.Delete(ctx, id) })
//
// The servers find the consequences; see package consequence.
package consent

import (
	"context"
	"errors"
	"strings"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	"github.com/troupe-project/troupe/messages/consequence"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/text"
)

// Consent contains what the user has accepted so far. The zero value has accepted nothing.
type Consent struct {
	keys []string
	// named is the app, group or volume whose deletion the user has confirmed; empty if there is none.
	named string
}

// Define defines the flag --accept.
func Define(set *flags.Set) *Consent {
	c := &Consent{}
	set.FlagSet.Var((*keysFlag)(c), "accept", "consequence to accept without asking, as KIND:SUBJECT; can be repeated")
	return c
}

type keysFlag Consent

func (f *keysFlag) String() string { return strings.Join(f.keys, ",") }
func (f *keysFlag) Type() string   { return "stringArray" }

func (f *keysFlag) Set(key string) error {
	f.keys = append(f.keys, key)
	return consequence.CheckKey(key)
}

// AcceptDeletion accepts that the data of an app, a group or a volume is deleted. A command calls it for --yes, with its argument.
func (c *Consent) AcceptDeletion(id string) { c.named = id }

func (c *Consent) isNamed(one *consequence.Consequence) bool {
	return c.named != "" && one.Kind == consequence.DeleteData && (one.Subject == c.named || appid.Inside(one.Subject, c.named))
}

// Deleting returns a context whose requests accept the deletion of a volume, for a command whose user has already confirmed it.
func Deleting(ctx context.Context, volumeID string) context.Context {
	deletion := &consequence.Consequence{Kind: consequence.DeleteData, Subject: volumeID}
	return rest.Accepting(ctx, &consequence.Acceptance{Keys: []string{deletion.Key()}})
}

// Accepts reports whether the user has already accepted all consequences.
func (c *Consent) Accepts(all []*consequence.Consequence) bool {
	return c.acceptance().Missing(all) == nil
}

// Require returns an error unless the user accepts all consequences. A command with several steps calls it with those of its plan,
// before the first step.
func (c *Consent) Require(all []*consequence.Consequence) error {
	var missing []*consequence.Consequence
	var lines strings.Builder
	for _, one := range c.acceptance().Missing(all) {
		if !c.isNamed(one) {
			missing = append(missing, one)
			lines.WriteString("! " + cli.Printable(one.Text) + "\n")
		}
	}
	if missing != nil && !terminal.IsAttended() {
		var words []string
		for _, key := range consequence.Keys(missing) {
			words = append(words, "--accept="+cli.Printable(key))
		}
		return cli.ForScripts(cli.Refused(errors.New("nothing was changed, because the change has consequences:\n" + lines.String() +
			"To accept them, repeat the command with " + text.ShellLine(words...))))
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
