package confine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/egress"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Audit collects the current rules that a stored definition breaks, so that operators learn of them right after an
// upgrade. It accepts the same functions that check new definitions:
//
//	audit := confine.Audit{Object: "app /shop/web", Step: reason.Do(reason.ShowApp, "/shop/web")}
//	confine.Fields(definition, audit.Report(confine.RefusesChanges))
//	troubles := audit.Troubles
//
// A limit that applies only to new definitions, such as their size, doesn't belong in an audit.
type Audit struct {
	// Object names the definition, and Step shows it. Without a step, the user has to export it.
	Object string
	Step   *reason.Step
	// Troubles contains one entry for each effect.
	Troubles []*trouble.Trouble
}

// next returns the command that shows the definition.
func (a *Audit) next() string { return cmp.Or(a.Step.Command(), "troupe export --dir=definitions") }

// Effect is what a broken rule means for a stored definition.
type Effect struct {
	text     string
	severity trouble.Severity
}

// The effects of rules.
var (
	Stops          = Effect{"no longer starts", trouble.Severity_CRITICAL}
	RefusesChanges = Effect{"can't be changed or scaled until it is corrected", trouble.Severity_WARNING}
	DependsOnAgent = Effect{"may no longer start", trouble.Severity_WARNING}
	Ignored        = Effect{"has a setting that no longer has an effect", trouble.Severity_NOTICE}
)

// maxText is the length of a text from which further problems are left out.
const maxText = 800

// Report returns a function that adds problems with this effect. It ignores nil. Errors must contain the remedy.
func (a *Audit) Report(effect Effect) func(path string, err error) {
	return func(path string, err error) {
		if err == nil {
			return
		}
		begin, problem := a.Object+" "+effect.text+": ", path+": "+err.Error()
		switch at := slices.IndexFunc(a.Troubles, func(t *trouble.Trouble) bool { return strings.HasPrefix(t.Text, begin) }); {
		case at < 0:
			a.Troubles = append(a.Troubles, &trouble.Trouble{
				Kind: trouble.KindDefinitionOutdated, Severity: effect.severity, Text: begin + problem, Reason: problem,
				Next: a.next(), Step: a.Step, Affected: []string{a.Object}, AffectedCount: 1,
			})
		case len(a.Troubles[at].Text) < maxText:
			a.Troubles[at].Text += ". " + problem
		}
	}
}

// Registry returns an error if agents pull the image of a confined definition only from a registry that they have
// configured. Only agents know theirs, so this is no reason to refuse a definition.
func Registry(image string) error {
	host, _, hasHost := strings.Cut(image, "/")
	if !hasHost || !strings.ContainsAny(host, ".:") && host != "localhost" {
		return nil
	}
	if err := egress.CheckLiteral(host); err != nil {
		return fmt.Errorf("%w; use another registry, or add %s to --insecure_registries of the agents", err, host)
	}
	return nil
}
