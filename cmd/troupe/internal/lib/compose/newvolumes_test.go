package compose

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/marathon"
)

// Data that is put into a folder after the first apply doesn't reach its volume.
func TestFolderThatNeverFilledItsVolume(t *testing.T) {
	root := t.TempDir()
	if err := os.WriteFile(filepath.Join(root, "rows"), []byte{0, 0xff}, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, restored := range []bool{false, true} {
		p := Project{documents: []document.Source{{}}, folders: map[string]string{"/shop/pg": root}, folderUses: map[string]folderUse{"/shop/pg": {root: root, written: true}}}
		err := p.checkFolder(Volume{ID: "/shop/pg", CreatedAt: time.Now().Add(time.Hour).Format(time.RFC3339), Restored: restored})
		if warns := strings.Contains(strings.Join(p.Warnings, ""), "was created without the files"); err != nil || warns == restored {
			t.Errorf("restored %t: warnings %q, error %v", restored, p.Warnings, err)
		}
	}
}

// Edited text files are named also in a folder that can't become configuration files, such as that of the project.
func TestEditsInWrittenFolder(t *testing.T) {
	for files, want := range map[string]string{
		"compose.yaml .env .git/index app.db": "",
		"compose.yaml main.py":                "lacks the edits of ./main.py, because",
		"app.db a b c d":                      "lacks the edits of ./a, ./b, ./c and other files, because",
	} {
		root, edited := t.TempDir(), time.Now().Add(-time.Minute)
		for name := range strings.FieldsSeq(files) {
			path, content := filepath.Join(root, name), []byte("text")
			if name == "app.db" {
				content = []byte{0xff}
			}
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600), os.Chtimes(path, edited, edited)); err != nil {
				t.Fatal(err)
			}
		}
		p := Project{
			folder: root, documents: []document.Source{{Path: filepath.Join(root, "compose.yaml")}},
			folders: map[string]string{"/shop/project": root}, folderUses: map[string]folderUse{"/shop/project": {root: root, written: true}},
		}
		err := p.checkFolder(Volume{ID: "/shop/project", CreatedAt: edited.Add(-time.Hour).Format(time.RFC3339), Restored: true})
		if got := strings.Join(p.Warnings, ""); err != nil || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: warnings %q, error %v; want %q", files, got, err, want)
		}
	}
}

// A new volume is filled on the host of the volumes that its services use, also through other services.
func TestHostOfFilledVolume(t *testing.T) {
	service := func(id string, names ...string) App {
		var volumes []any
		for _, name := range names {
			volumes = append(volumes, object{"containerPath": "/" + name, "persistent": object{"name": name}})
		}
		return App{ID: id, Fields: object{"container": object{"volumes": volumes}}}
	}
	p := &Project{Group: "/shop", Apps: []App{service("/shop/web", "html", "certs"), service("/shop/db", "certs", "rows"), service("/shop/mail", "spool")}}
	existing := []Volume{{ID: "/shop/rows", Name: "/shop/rows", Host: "h1", Current: true}, {ID: "/shop/spool", Name: "/shop/spool", Host: "h2", Current: true}}
	if host, err := p.HostOf(t.Context(), nil, "/shop/html", existing); host != "h1" || err != nil {
		t.Errorf("host %q, error %v; want h1", host, err)
	}
}

// Only a project without volumes can be the renamed form of another one.
func TestFormerVolume(t *testing.T) {
	existing := []Volume{{ID: "/old/data", LastUsedAt: "2026"}, {ID: "/shop/files"}}
	for name, want := range map[string]string{"/new/data": "/old/data", "/shop/data": ""} {
		if got := formerVolume(existing, name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestSocketInFolder(t *testing.T) {
	folder := t.TempDir()
	listener, err := net.Listen("unix", filepath.Join(folder, "db.sock"))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if err := checkReadable(folder); err == nil || !strings.Contains(err.Error(), "db.sock is a socket") {
		t.Errorf("error %v", err)
	}
}

// withVolumes is a cluster that is only asked for its volumes.
type withVolumes struct {
	Cluster
	volumes []Volume
}

func (w withVolumes) Volumes(context.Context) ([]Volume, error) { return w.volumes, nil }

// Docker's name for the volume of another project doesn't lead to an empty volume.
func TestMissingExternalVolume(t *testing.T) {
	cluster := withVolumes{volumes: []Volume{{ID: "/nc/data", Name: "/nc/data", Current: true}}}
	for name, want := range map[string]string{
		"/nc-data": "troupe volume backup /nc/data - | troupe volume restore /nc-data -",
		"/data":    "troupe volume create /data",
	} {
		p := &Project{external: map[string]string{name: "compose.yaml:1"}}
		if _, err := p.PlanVolumes(t.Context(), cluster); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", name, err, want)
		}
	}
}

// A release step changes, and therefore runs, once for each refill of a volume that it reads. Its definition depends on the
// generation of the volume, and not on the label that its app already has.
func TestRefillChangesReleaseStep(t *testing.T) {
	t.Chdir(t.TempDir())
	const file = `{name: shop, services: {
		migrate: {image: a, volumes: ["./sql:/sql:ro"]},
		web: {image: a, depends_on: {migrate: {condition: service_completed_successfully}}}}}`
	if err := errors.Join(os.WriteFile("compose.yaml", []byte(file), 0o600), os.Mkdir("sql", 0o700), os.WriteFile("sql/dump", []byte{0xff}, 0o600)); err != nil {
		t.Fatal(err)
	}
	existing := Existing{Apps: map[string]object{}, LacksContent: true}
	for _, test := range []struct {
		generation int // 0: the volume doesn't exist
		want       any
	}{{0, nil}, {1, nil}, {2, "/shop/sql@2"}, {2, "/shop/sql@2"}, {3, "/shop/sql@3"}} {
		if test.generation > 0 {
			existing.Volumes = []Volume{{ID: "/shop/sql", Name: "/shop/sql", Generation: test.generation, Current: true}}
		}
		p := translated(t, "compose.yaml", existing)
		planned, err := p.PlanVolumes(t.Context(), withVolumes{volumes: existing.Volumes})
		if err != nil || (len(planned) == 1) != (test.generation == 0) {
			t.Fatalf("generation %d: new volumes %+v, error %v", test.generation, planned, err)
		}
		for _, one := range p.Apps {
			existing.Apps[one.ID] = one.Fields
		}
		step, service := field(existing.Apps["/shop/migrate"], "labels", marathon.RefilledLabel), field(existing.Apps["/shop/web"], "labels", marathon.RefilledLabel)
		if step != test.want || service != nil {
			t.Errorf("generation %d: the step has the label %v and the service %v; want %v and none", test.generation, step, service, test.want)
		}
	}
}
