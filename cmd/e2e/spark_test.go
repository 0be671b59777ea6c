package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
)

// The example of the manual runs on real Spark.
func TestSparkAsTwoApps(t *testing.T) {
	hosttest.Slow(t, "batch")
	const prefix = "/usr/local/lib/troupe-spark"
	if _, err := os.Stat(prefix); err != nil {
		hosttest.Need(t, "Spark (.ci/setup --release)")
	}
	if !networktest.Alone(t) { // The example has fixed ports.
		return
	}
	homes, _ := filepath.Glob(prefix + "/lib/python3*/site-packages/pyspark")
	page, err := os.ReadFile("../../docs/reference/examples.md")
	if err != nil || len(homes) == 0 {
		t.Fatalf("can't find the page, or pyspark in %s: %v", prefix, err)
	}
	variables := "JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 SPARK_LOCAL_IP=127.0.0.1 SPARK_HOME=" + homes[0] + " PATH=" + prefix + "/bin:/usr/bin:/bin"
	example := strings.NewReplacer(
		"/opt/spark/bin", "env "+variables+" "+homes[0]+"/bin", "/opt/spark", homes[0],
		"host1", "127.0.0.1", "user: spark", "user: "+hosttest.User(),
	).Replace(string(page))
	blocks := regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(example, 2)
	apply, submit, _ := strings.Cut(blocks[1][1], "\n")
	sh, _ := batchShell(t, "--marathon", "--marathon_port=0", "--resources=cpus:4;mem:8192")
	sh("cat > spark.yaml <<'END'\n"+blocks[0][1]+"\nEND\n"+apply+"; echo $?", "…\n0")
	sh(submit, "…Pi is roughly 3.1…")
	sh("troupe app scale spark/worker 0 && troupe app scale spark/master 0; echo $?", "…\n0")
}
