package e2e

import (
	"os"
	"path/filepath"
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
	definition, err := os.ReadFile("../../docs/examples/spark/spark.yaml")
	if err != nil || len(homes) == 0 {
		t.Fatalf("can't find the example, or pyspark in %s: %v", prefix, err)
	}
	variables := "JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 SPARK_LOCAL_IP=127.0.0.1 SPARK_HOME=" + homes[0] + " PATH=" + prefix + "/bin:/usr/bin:/bin"
	here := strings.NewReplacer(
		"/opt/spark/bin", "env "+variables+" "+homes[0]+"/bin", "/opt/spark", homes[0],
		"host1", "127.0.0.1", "user: spark", "user: "+hosttest.User(),
	)
	apply, submit, _ := strings.Cut(here.Replace(inDocs(t, "reference/examples.md", "spark-submit")), "\n")
	sh, _ := batchShell(t, "--marathon", "--marathon_port=0", "--resources=cpus:4;mem:8192")
	sh("cat > spark.yaml <<'END'\n"+here.Replace(string(definition))+"\nEND\n"+apply+"; echo $?", "…\n0")
	sh(submit, "…Pi is roughly 3.1…")
	sh("troupe app scale spark/worker 0 && troupe app scale spark/master 0; echo $?", "…\n0")
}
