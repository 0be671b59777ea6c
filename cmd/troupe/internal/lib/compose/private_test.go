package compose

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// PostgreSQL refuses a key that has lost its owner or mode.
func TestPrivateFilesOfProject(t *testing.T) {
	if os.Getuid() != 0 {
		hosttest.Need(t, "root")
	}
	const volume, copied = "becomes the volume", "all users of the container can read ./certs/key"
	const stored = `{"/shop/db": {"container": {"volumes": [{"containerPath": "/certs/key", "content": "key"}]}}}`
	for _, test := range []struct {
		uid, gid              int
		mode                  os.FileMode
		service, stored, want string
	}{
		{999, 999, 0o600, `volumes: ["./certs:/certs:ro"]`, "{}", volume},
		{999, 999, 0o600, `volumes: ["./certs/key:/key:ro"]`, "{}", volume},
		{0, 999, 0o640, `volumes: ["./certs:/certs:ro"]`, "{}", volume},
		{0, 0, 0o600, `volumes: ["./certs:/certs:ro"]`, "{}", copied},
		{999, 999, 0o600, `volumes: ["./certs:/certs:ro"], scale: 2`, "{}", copied},
		{999, 999, 0o600, `volumes: ["./certs:/certs:ro"]`, stored, copied},
		{999, 999, 0o600, `secrets: [key]`, "{}", "set uid, gid and mode"},
		{999, 999, 0o644, `volumes: ["./certs:/certs:ro"]`, "{}", ""},
	} {
		folder := filepath.Join(t.TempDir(), "shop")
		key, file := filepath.Join(folder, "certs", "key"), filepath.Join(folder, "compose.yaml")
		text := "{secrets: {key: {file: ./certs/key}}, services: {db: {image: db, " + test.service + "}}}"
		if err := errors.Join(os.MkdirAll(filepath.Dir(key), 0o755), os.WriteFile(key, []byte("key"), 0o600), os.Chmod(key, test.mode), os.Chown(key, test.uid, test.gid),
			os.WriteFile(file, []byte(text), 0o600), os.WriteFile(filepath.Join(folder, "stored.json"), []byte(test.stored), 0o600)); err != nil {
			t.Fatal(err)
		}
		arguments := []datadriven.CmdArg{{Key: "stored"}, {Key: "only", Vals: []string{"id"}}}
		output, err := convertScript(t, &datadriven.TestData{CmdArgs: arguments}, file)
		if err != nil || !strings.Contains(output, test.want) || strings.Contains(output, "note:") != (test.want != "") {
			t.Errorf("%+v: output %q, error %v", test, output, err)
		}
	}
}
