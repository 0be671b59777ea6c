package volume

import (
	"errors"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

func TestDirectory(t *testing.T) {
	for _, test := range []struct{ role, disk, want string }{
		{"dev", `persistence { id: "v1" }`, "/work/volumes/roles/dev/v1"},
		{"dev/web", `persistence { id: "v1" }`, "/work/volumes/roles/dev web/v1"},
		{"dev", `persistence { id: "v1" } source { type: PATH path { root: "/mnt/a" } }`, "/mnt/a/volumes/roles/dev/v1"},
		{"dev", `persistence { id: "v1" } source { type: PATH path { root: "disks/a" } }`, "/work/disks/a/volumes/roles/dev/v1"},
		{"dev", `persistence { id: "v1" } source { type: MOUNT mount { root: "/mnt/b" } }`, "/mnt/b"},
		{"dev", `persistence { id: "v1" } source { type: RAW }`, ""},
		{"dev", `persistence { id: "v1" } source { type: PATH }`, ""},
		{"dev", `persistence { id: ".." }`, ""},
		{"dev", `persistence { id: "../../etc" }`, ""},
	} {
		proto := &mesos.Resource{}
		text := `name: "disk" type: SCALAR scalar { value: 5 } reservations { type: DYNAMIC role: "` + test.role + `" } disk { ` + test.disk + ` }`
		if err := prototext.Unmarshal([]byte(text), proto); err != nil {
			t.Fatal(err)
		}
		found, err := OfResources("/work", resources.New(proto))
		if (test.want == "") != errors.Is(err, resources.ErrNoDirectory) {
			t.Errorf("%s of %s: error %v", test.disk, test.role, err)
		}
		if test.want != "" && found[test.want] == nil {
			t.Errorf("%s of %s: %v, want %s", test.disk, test.role, found, test.want)
		}
	}
}
