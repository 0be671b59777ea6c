package secrets

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// unreserved contains the labels that Troupe knows and that are not reserved. Add one only if users are meant to set it
// and its value is validated, or if no definition can set it.
var unreserved = strings.Fields(`
	TROUPE_DOMAIN TROUPE_CERTIFICATE TROUPE_MIN_RUNNING_TIME TROUPE_COMPOSE TROUPE_ANONYMOUS_VOLUMES GPU_SCHEDULING_BEHAVIOR
	TROUPE_BUILT_IMAGE TROUPE_PULL_POLICY TROUPE_RESTART TROUPE_START_AFTER TROUPE_ROTATED_AT TROUPE_REFILLED TROUPE_PUBLISHED_PORTS TROUPE_RETRIES TROUPE_OPTIONAL
	TROUPE_STRIP_PATH TROUPE_REDIRECT TROUPE_PASSWORD TROUPE_ALLOW TROUPE_COMPRESS TROUPE_RESOURCES TROUPE_CHECK_RETRIES TROUPE_CHECK_START_INTERVAL
	TROUPE_PREEMPTIBLE TROUPE_GANG TROUPE_AWAIT_FILTERS TROUPE_KEEP_UPLOAD TROUPE_PROFILES TROUPE_ENTRYPOINT_ARGS
	TROUPE_FRAMEWORK TROUPE_METRICS TROUPE_NETWORKS troupe-actors troupe-owner
	aliases groups addresses dns internal network-scope
	marathon_framework_id marathon_task_id MESOS_TASK_ID json.info info
	files MesosContainerizer.NetworkSettings.IPAddress Docker.NetworkSettings.IPAddress`)

// A label that a definition can forge is a permission that everyone has.
func TestEveryLabelIsReserved(t *testing.T) {
	constant := regexp.MustCompile(`\b(?:\w*Label|label[A-Z]\w*)\s*= "([^"]+)"|[lL]abel\.(?:GetKey\(\)|Key) [!=]= "([^"]+)"`)
	found := map[string]bool{}
	err := filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.HasSuffix(path, ".pb.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for line := range strings.Lines(string(source)) {
			if !strings.Contains(line, "abel") {
				continue
			}
			for _, match := range constant.FindAllStringSubmatch(line, -1) {
				label := match[1] + match[2]
				if found[label] = true; !IsReserved(label) && !slices.Contains(unreserved, label) {
					t.Errorf("%s: definitions can set the label %s; begin its name with %q", path, label, reservedPrefix)
				}
			}
		}
		return err
	})
	if err != nil || !found["troupe.ports"] || !found["troupe.agent"] {
		t.Errorf("found only %v: %v", found, err)
	}
}
