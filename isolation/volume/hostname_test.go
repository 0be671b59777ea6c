package volume_test

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

func instanceOf(app string, volumes ...string) *mesos.ContainerInfo {
	info := &mesos.ContainerInfo{}
	for _, id := range volumes {
		namedvolume.Add(info, namedvolume.Mount{ID: id, Exclusive: app}.At("/"+id, false))
	}
	return info
}

func (a *agent) checkHostname(t *testing.T, info *mesos.ContainerInfo, pattern string) {
	t.Helper()
	if got, err := a.Hostname(t.Context(), info); err != nil || !regexp.MustCompile("^"+pattern+"$").MatchString(got) {
		t.Errorf("got the host name %q, %v; want %q", got, err, pattern)
	}
}

// These names must never change, because the files of apps depend on them.
func TestHostnameDependsOnlyOnTheApp(t *testing.T) {
	a := newAgent(t)
	a.checkHostname(t, instanceOf("/shop/mq", "a"), "shop-mq-c84efd8f")
	a.checkHostname(t, instanceOf("/shop/mq", "b"), "shop-mq-c84efd8f")
	a.checkHostname(t, instanceOf("/shop.mq", "a"), "shop-mq-c98c97b8")
	a.checkHostname(t, instanceOf("/"+strings.Repeat("a/", 100)+"b", "a"), "(a-){19}b-[0-9a-f]{8}")
	a.checkHostname(t, instanceOf("", "a"), "") // one of several instances, a job or a run
	a.checkHostname(t, &mesos.ContainerInfo{Volumes: []*mesos.Volume{namedvolume.Mount{ID: "a", Sole: "/mq"}.At("/a", true)}}, "mq-.*")
}

func TestKeptHostnameMovesWithTheArchive(t *testing.T) {
	a := newAgent(t)
	must(t, a.attach(t.Context(), "1", namedvolume.Mount{ID: "a"}, nil, func(*os.Root) error { return nil }))
	const kept = `{"format": 1, "byApp": {"/mq": "first", "/shop/tool": "second"}}`
	must(t, os.WriteFile(filepath.Join(a.directory, "a/hostnames"), []byte(kept), 0o600))
	a.checkHostname(t, instanceOf("/mq", "b", "a"), "first")
	a.checkHostname(t, instanceOf("/other", "a"), "other-.*")

	a.running.Delete("1")
	var archive bytes.Buffer
	must(t, a.Backup(t.Context(), "a", &archive), a.Restore(t.Context(), "b", &archive))
	a.checkHostname(t, instanceOf("/mq", "b"), "first")
	a.checkHostname(t, instanceOf("/shop/tool", "b"), "second")
}

func TestStoredHostnames(t *testing.T) {
	a := newAgent(t)
	sample, err := os.ReadFile("testdata/hostnames1.json")
	file := filepath.Join(a.directory, "a/hostnames")
	must(t, err, os.WriteFile(file, sample, 0o600))
	a.checkHostname(t, instanceOf("/shop/mq", "a"), "0123456789ab")
	if kept := volume.KeptHostnames(a.all); len(kept) != 1 || kept[0].Volume != "a" || kept[0].App != "/shop/mq" || kept[0].Hostname != "0123456789ab" {
		t.Errorf("the agent receives the names %v", kept)
	}
	for _, damaged := range []string{"", `{"format": 2, "byApp": {}}`, `{"format": 1, "byApp": {"/shop/mq": "a\nb"}}`} {
		must(t, os.WriteFile(file, []byte(damaged), 0o600))
		if got, err := a.Hostname(t.Context(), instanceOf("/shop/mq", "a")); err == nil {
			t.Errorf("%q: got the host name %q", damaged, got)
		}
	}
}
