package e2e

import (
	"os"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// axeScript is installed by .ci/setup.
const axeScript = "/usr/local/lib/troupe-axe-core@4.14.2/node_modules/axe-core/axe.min.js"

// accessible checks the page with axe: all default rules with light colors, and the contrast with dark ones.
func (b *browser) accessible(name string) {
	b.t.Helper()
	if findings := b.axeFindings(); findings != "" {
		b.t.Errorf("axe reports for %s:\n%s", name, findings)
	}
}

func (b *browser) axeFindings() (findings string) {
	b.t.Helper()
	script, err := os.ReadFile(axeScript)
	if err != nil {
		hosttest.Need(b.t, "axe-core")
	}
	if b.eval("!!globalThis.axe") != "true" {
		b.eval(string(script) + ";0")
	}
	for _, run := range []struct{ colors, options string }{{"dark", "runOnly: ['color-contrast']"}, {"light", ""}} {
		b.must("Emulation.setEmulatedMedia", map[string]any{"features": []any{map[string]any{"name": "prefers-color-scheme", "value": run.colors}}}, nil)
		var answer struct {
			Result           struct{ Value any }
			ExceptionDetails any
		}
		b.must("Runtime.evaluate", map[string]any{"awaitPromise": true, "returnByValue": true, "expression": `axe.run({resultTypes: ['violations'], ` + run.options + `})
			.then(({violations}) => violations.map(({id, nodes: [first]}) => id + ': ' + first.html + '\n' + first.failureSummary + '\n').join(''))`}, &answer)
		found, isText := answer.Result.Value.(string)
		if !isText {
			b.t.Fatalf("axe: %v", answer.ExceptionDetails)
		}
		findings += found
	}
	return findings
}
