package workloads

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/troupe-project/troupe/messages/exposure"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func parseTask(t *testing.T, text string) *mesos.Task {
	t.Helper()
	task := &mesos.Task{}
	if err := (prototext.UnmarshalOptions{AllowPartial: true}).Unmarshal([]byte(text), task); err != nil {
		t.Fatal(err)
	}
	return task
}

func TestHostAccess(t *testing.T) {
	const bridged = `docker {image: "a" network: BRIDGE}`
	for _, test := range []struct{ container, want string }{
		{``, "runs without an image"},
		{bridged, ""},
		{bridged + `volumes {host_path: "data"}`, ""},
		{bridged + `volumes {host_path: "/etc/localtime" mode: RO}`, ""},
		{bridged + `volumes {host_path: "/srv" mode: RO}`, `mounts "/srv" of its host`},
		{`docker {image: "a" network: BRIDGE privileged: true}`, "is privileged"},
		{`docker {image: "a" network: BRIDGE parameters {key: "pid" value: "host"}}`, "has the parameter pid"},
		{`docker {image: "a"}`, "uses the network of its host"},
		{`mesos {image {docker {name: "a"}}}`, "uses the network of its host"},
		{`mesos {image {docker {name: "a"}}} network_infos {name: "troupe"}`, ""},
	} {
		if got := exposure.HostAccess(parseTask(t, "container {"+test.container+"}")); got != test.want {
			t.Errorf("%s: got %q, want %q", test.container, got, test.want)
		}
	}
}

func TestPushedImageIsAnInput(t *testing.T) {
	for image, want := range map[string]string{"troupe.internal/shop/web:1": "[image shop/web:1]", "shop/web:1": "[]"} {
		if got := fmt.Sprint(exposure.InputsOf(parseTask(t, fmt.Sprintf("container {docker {image: %q}}", image)), nil)); got != want {
			t.Errorf("%s: got %s, want %s", image, got, want)
		}
	}
}
