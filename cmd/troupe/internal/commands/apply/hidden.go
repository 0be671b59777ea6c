package apply

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/rights"
)

// Marathon and Chronos show the values of variables only to users who may change them. Other users can compare the rest
// of a definition, but nothing may be written from such a comparison.

const notCompared = "values of variables or commands are hidden from you and were not compared"

// hasHiddenValues reports whether a definition from the cluster lacks the values of its variables.
func hasHiddenValues(fields map[string]any) bool {
	text, _ := json.Marshal(fields) // It was decoded from JSON.
	return bytes.Contains(text, []byte(rights.HiddenValue+`"`))
}

// hiddenError explains why a command can't continue without the values.
func hiddenError(kind, id string) error {
	return cli.Refused(fmt.Errorf("%s %s: the values of its variables or commands are hidden, because you may not change it; use credentials that allow changes%s",
		kind, cli.Printable(id), cli.HostCredentialHint()))
}

// checkCompared returns an error if the changes may be incomplete.
func checkCompared(changes []change) error {
	if at := slices.IndexFunc(changes, func(c change) bool { return c.hidden }); at >= 0 {
		return hiddenError(changes[at].Kind, changes[at].ID)
	}
	return nil
}

// noteHidden marks a change if the values of the existing definition are hidden.
func (c *change) noteHidden(before map[string]any) {
	if c.hidden = hasHiddenValues(before); !c.hidden {
		return
	}
	if c.Note != "" {
		c.Note += "; "
	}
	c.Note += notCompared
}
