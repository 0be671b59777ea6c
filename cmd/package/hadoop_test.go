package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

const hadoopPage = "examples"

// hadoopFiles is an absolute path, because tests that build packages change the directory.
var hadoopFiles, _ = filepath.Abs("testdata/hadoop")

// The Compose file of docs/reference/examples.md runs on three hosts. With INSPECT=1, the machines of a failed test keep running.
func TestHadoop(t *testing.T) {
	hosttest.Slow(t, "hadoop")
	s := newSite(t)
	s.serveImages(map[string]v1.Image{"apache/hadoop:3.4.1": hadoopImage(t)})
	h := hadoop{s.addLaptop()}
	for range 3 {
		s.addServer()
	}
	h.must("troupe host add root@10.0.0.1 root@10.0.0.2 root@10.0.0.3 --set=agent.docker_registry=http://10.0.0.254:5000 --set=agent.resources='cpus:2;mem:8192'")
	h.step("apply the file", h.deploy)
	h.step("update the data nodes", h.update)
	for _, server := range s.hosts {
		h.step("reboot "+server.name, func() {
			h.slowly(shown(t, hadoopPage, "troupe host reboot") + " " + server.name)
			h.Await(asUser("troupe exec hadoop/namenode -- hdfs dfsadmin -safemode wait"))
			h.slowly(h.countCommand("/" + server.name))
			h.checkCounts("/" + server.name)
		})
	}
	h.step("check the files", h.checkFiles)
	h.must("troupe app delete --group hadoop")
	h.step("start a name node without one of its journal nodes", h.missJournalNode)
}

// hadoopImage stands for apache/hadoop, with the same user, folders and variables.
func hadoopImage(t *testing.T) v1.Image {
	entries := []*imagetest.Entry{
		imagetest.File("etc/passwd", "root:x:0:0::/root:/bin/bash\nhadoop:x:1000:100::/opt/hadoop:/bin/bash\n"),
		imagetest.File("etc/group", "root:x:0:\nusers:x:100:\n"),
		imagetest.File("etc/nsswitch.conf", "hosts: files dns\n"),
	}
	const home, pages = "opt/hadoop", "opt/hadoop/share/hadoop/hdfs/webapps/"
	for _, name := range []string{"data", home + "/etc/hadoop", pages + "hdfs", pages + "datanode", pages + "journal", pages + "static"} {
		folder := imagetest.Folder(name)
		folder.Header.Mode = 0o1777
		entries = append(entries, folder)
	}
	for name, source := range map[string]string{
		"opt/starter": "starter", "opt/java/bin/java": "java", home + "/bin/hdfs": "hadoop", home + "/bin/yarn": "hadoop",
		home + "/etc/hadoop/log4j.properties": "log4j.properties",
	} {
		content, err := os.ReadFile(filepath.Join(hadoopFiles, source))
		if err != nil {
			t.Fatal(err)
		}
		file := imagetest.File(name, string(content))
		file.Header.Mode = 0o755
		entries = append(entries, file)
	}
	return imagetest.Image(t, v1.Config{User: "hadoop", WorkingDir: "/opt/hadoop", Entrypoint: []string{"/opt/starter"}, Env: []string{
		"PATH=/opt/java/bin:/opt/hadoop/bin:/usr/bin:/bin", "JAVA_HOME=/opt/java",
		"HADOOP_HOME=/opt/hadoop", "HADOOP_COMMON_HOME=/opt/hadoop", "HADOOP_CONF_DIR=/opt/hadoop/etc/hadoop",
	}}, storedLayer(t, "java"), storedLayer(t, "hadoop"), imagetest.Layer(t, entries...))
}

// hadoop is the laptop of Hadoop's operator.
type hadoop struct{ laptop }

func (h hadoop) step(name string, run func()) {
	began := time.Now()
	defer func() {
		if h.t.Logf("%s: %.0f s", name, time.Since(began).Seconds()); h.t.Failed() {
			state, _ := h.run(`for command in trouble tasks 'app logs --tail=20 --group '{hadoop,qjm}; do timeout 20 troupe $command; done`)
			h.t.Log(state)
		}
	}()
	run()
}

// slowly is like must, for a script that can be silent for longer than a machine tolerates.
func (h hadoop) slowly(script string) {
	h.t.Helper()
	h.must("for n in {1..60}; do sleep 10; echo waiting; done & trap \"kill $!\" EXIT; set -e -o pipefail\n" + script)
}

// inputLines is the number of lines in the input, each with the words "to be or not to be" and its number.
const inputLines = 20000

func (h hadoop) deploy() {
	h.must("cat > compose.yaml <<'END'\n" + readFile(h.t, documentation+"/examples/hadoop/compose.yaml") + "END")
	h.must("sed 's/x-troupe: .*/deploy: {mode: global}/' compose.yaml > global.yaml")
	h.refused("troupe plan global.yaml", 1, "x-troupe: {members: 3}")
	h.slowly(shown(h.t, hadoopPage, "troupe apply compose.yaml"))
	h.must(fmt.Sprintf("seq --format='to be or not to be %%g' %d > words.txt", inputLines))
	h.must(shown(h.t, hadoopPage, "troupe exec -i hadoop/namenode -- hdfs dfs -put - /words.txt < words.txt"))
}

func (h hadoop) countCommand(output string) string {
	const command = "troupe exec hadoop/namenode -- yarn jar share/hadoop/mapreduce/hadoop-mapreduce-examples-3.4.1.jar wordcount /words.txt /counts"
	return strings.Replace(shown(h.t, hadoopPage, command), "/counts", output, 1)
}

func (h hadoop) checkCounts(output string) {
	h.t.Helper()
	counts := map[string]int{"to": 2 * inputLines, "be": 2 * inputLines, "or": inputLines, "not": inputLines}
	for n := range inputLines {
		counts[strconv.Itoa(n+1)] = 1
	}
	var want strings.Builder
	for _, word := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(&want, "%s\t%d\n", word, counts[word])
	}
	command := shown(h.t, hadoopPage, "troupe exec hadoop/namenode -- hdfs dfs -cat /counts/part-r-00000")
	h.must(strings.Replace(command, "/counts", output, 1) + " > counts")
	if got := h.must("cat counts"); got != want.String() {
		h.t.Fatalf("%s has wrong counts, in %d lines for %d words, ending with:\n%s", output, strings.Count(got, "\n"), len(counts), got[max(0, len(got)-200):])
	}
}

// update replaces the data nodes while a job runs. A reader pauses in the first block of a file, and continues with the addresses that it has.
func (h hadoop) update() {
	h.slowly(`troupe exec hadoop/namenode -- bash -ec 'cd /tmp; head -c 5M /dev/urandom > random; hdfs dfs -Ddfs.blocksize=1m -put random /; mkfifo paused resume'
		troupe exec hadoop/namenode -- bash -ec 'cd /tmp
			hdfs dfs -cat /random | { dd bs=1 count=1; echo > paused; read < resume; cat; } > copy
			[[ $(md5sum < copy) = $(md5sum < random) ]]' &> reader.log & reader=$!
		troupe exec hadoop/namenode -- cat /tmp/paused
		` + h.countCommand("/counts") + ` & job=$!
		sed --in-place '/hdfs, datanode/a\    environment: {<<: *settings, HDFS-SITE.XML_dfs.datanode.handler.count: 5}' compose.yaml
		troupe apply compose.yaml
		troupe exec hadoop/namenode -- bash -c 'echo > /tmp/resume'
		wait $reader || { cat reader.log; exit 1; }
		wait $job`)
	if log := h.must("cat reader.log"); !strings.Contains(log, "Connection refused") || strings.Contains(log, "TimeoutException") {
		h.t.Errorf("the former addresses of the data nodes should refuse the reader:\n%s", log)
	}
	h.checkCounts("/counts")
}

func (h hadoop) checkFiles() {
	report := h.must(shown(h.t, hadoopPage, "troupe exec hadoop/namenode -- hdfs fsck /"))
	for _, line := range []string{`Status: HEALTHY`, `Number of data-nodes:\s+3\n`, `Missing blocks:\s+0\n`, `Corrupt blocks:\s+0\n`} {
		if !regexp.MustCompile(line).MatchString(report) {
			h.t.Errorf("the report lacks %s:\n%s", line, report)
		}
	}
}

// missJournalNode ends with a write, which needs the name node, two journal nodes, and the data node with its own host name.
func (h hadoop) missJournalNode() {
	h.Put(filepath.Join(hadoopFiles, "journal.yaml"), "/home/eve/journal.yaml")
	h.slowly("troupe apply journal.yaml; troupe drain 10.0.0.3; troupe app restart qjm/namenode")
	h.Await(asUser("troupe exec qjm/namenode -- hdfs dfs -put -f /etc/passwd /"))
}
