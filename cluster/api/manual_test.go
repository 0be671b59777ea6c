package api

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
	_ "github.com/troupe-project/troupe/cluster/api/chronos" // Both define the rules of their routes.
	_ "github.com/troupe-project/troupe/cluster/api/marathon"
)

const referencePage = "../../docs/reference/api.md"

var rewriteManual = flag.Bool("rewrite", false, "update the table of routes in the manual")

// routesOfMesos are described in the documentation of Mesos.
var routesOfMesos = strings.Fields(`/__processes__ /api/v1 /api/v1/executor /api/v1/resource_provider /api/v1/scheduler /containerizer/debug
	/containers /create-volumes /destroy-volumes /files/browse /files/debug /files/download /files/read /flags /frameworks /health /help
	/logging/toggle /machine/down /machine/up /maintenance/schedule /maintenance/status /metrics/snapshot /monitor/statistics /quota /redirect
	/registrar(1)/registry /reserve /roles /slaves /state /state-summary /system/stats.json /tasks /teardown /unreserve /version /weights`)

// internalRoutes serve only Troupe's own daemons, commands and pages. /help describes them.
var internalRoutes = strings.Fields(`/failed-agent /network /instances /secret-values /snapshot-jobs /secret-times /volume-transfer /image-store
	/quorum /quorum/init /quorum/restore /state-rows /login-code /session /rights /network/revoke /host-names /service-ports /secrets-key
	/host-maintenance /revocations /node-proof /agent-files /terminal /task-file`)

// The table of the routes of masters and agents has the first phrase of each one's help. -rewrite updates it.
func TestRoutesInTheManual(t *testing.T) {
	content, err := os.ReadFile(referencePage)
	if err != nil {
		t.Fatal(err)
	}
	const heading = "| route | of | function |\n|---|---|---|\n"
	table, listed := heading, map[string]bool{}
	for _, daemon := range []struct {
		name  string
		rules access.Group
	}{{"master", access.MasterEndpoints}, {"agent", access.AgentEndpoints}} {
		for _, path := range access.Entrances(daemon.rules) {
			if listed[path] || slices.Contains(routesOfMesos, path) || slices.Contains(internalRoutes, path) {
				continue
			}
			listed[path] = true
			rule, _ := access.Find(daemon.rules, path)
			of := daemon.name
			if daemon.name == "master" && slices.Contains(access.Entrances(access.AgentEndpoints), path) {
				of = "both"
			}
			phrase := regexp.MustCompile(`[.:;](\s|$)`).Split(rule.About, 2)[0]
			table += fmt.Sprintf("| `%s` | %s | %s |\n", path, of, phrase)
		}
	}
	existing := regexp.MustCompile(regexp.QuoteMeta(heading) + `(\|.*\n)*`)
	if existing.FindString(string(content)) == table {
		return
	}
	if !*rewriteManual {
		t.Fatalf("the table in %s is outdated; run this test with -rewrite", referencePage)
	}
	if err := os.WriteFile(referencePage, existing.ReplaceAllLiteral(content, []byte(table)), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Marathon and Chronos have no /help, so the page names all their routes.
func TestRoutesOfServicesInTheManual(t *testing.T) {
	content, err := os.ReadFile(referencePage)
	if err != nil {
		t.Fatal(err)
	}
	for _, rules := range []access.Group{access.MarathonEndpoints, access.ChronosEndpoints} {
		for _, path := range access.Entrances(rules) {
			if path == "/v2/artifacts" { // It responds like Marathon without an artifact store.
				continue
			}
			name := strings.TrimPrefix(strings.TrimPrefix(path, "/v1"), "/scheduler/")
			if !regexp.MustCompile("[` ]" + regexp.QuoteMeta(name) + "[`/?]").Match(content) {
				t.Errorf("%s doesn't name %s", referencePage, path)
			}
		}
	}
}
