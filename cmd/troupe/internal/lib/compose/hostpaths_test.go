package compose

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// On several hosts, a service with a path of the host gets one note, unless the file says where it runs.
func TestNoteForHostPaths(t *testing.T) {
	const reader, writer = "volumes: [/srv/media:/s:ro]", "volumes: [/srv/media:/s]"
	anchor := []Volume{{ID: "/shop/host-srv-media", Name: "/shop/host-srv-media", Host: "h2", Current: true}}
	for _, test := range []struct {
		keys    string
		hosts   int
		volumes []Volume
		want    string
	}{
		{reader, 2, nil, "/srv/media from whichever host runs it"},
		{writer, 2, nil, "/srv/media from whichever host runs it"},
		{writer, 2, anchor, "/srv/media from h2"},
		{"volumes: [/srv/b:/b, /srv/a:/a:ro]", 2, nil, "/srv/a and /srv/b from whichever host runs it"},
		{reader + `, x-troupe: {schedule: "0 0 * * *"}`, 2, nil, "/srv/media from whichever host runs it"},
		{reader + ", deploy: {placement: {constraints: [node.hostname != h1]}}", 3, nil, "/srv/media from whichever host runs it"},
		{reader, 1, nil, ""},
		{"volumes: [/etc/localtime:/etc/localtime:ro, ./data:/data]", 2, nil, ""},
		{reader + ", deploy: {placement: {constraints: [node.hostname == h1]}}", 2, nil, ""},
		{reader + ", deploy: {placement: {constraints: [node.labels.media == yes]}}", 2, nil, ""},
		{reader + ", deploy: {mode: global}", 2, nil, ""},
	} {
		file := filepath.Join(t.TempDir(), "compose.yaml")
		if err := os.WriteFile(file, []byte("{name: shop, services: {web: {image: a, "+test.keys+"}}}"), 0o644); err != nil {
			t.Fatal(err)
		}
		p := translated(t, file, Existing{Volumes: test.volumes})
		p.Notes = nil
		p.noteHostPaths(test.hosts)
		_, got, _ := strings.Cut(strings.Join(p.Notes, "\n"), "service web gets ")
		if got, _, _ = strings.Cut(got, ";"); got != test.want || len(p.Notes) > 1 {
			t.Errorf("%s on %d hosts: notes %q, want %q", test.keys, test.hosts, p.Notes, test.want)
		}
	}
}

// Services return to the host of their files, also if they are stopped or deleted, and their anchor gets another name.
func TestAnchorFollowsFiles(t *testing.T) {
	project := func(services string) *Project {
		file := filepath.Join(t.TempDir(), "compose.yaml")
		if err := os.WriteFile(file, []byte("{name: shop, services: {"+services+"}}"), 0o644); err != nil {
			t.Fatal(err)
		}
		return translated(t, file, Existing{Apps: map[string]object{}})
	}
	const db, web, all = "db: {image: a, volumes: [/srv/db:/data]},", "web: {image: a, volumes: [/srv/web:/data]},", "all: {image: a, volumes: [/srv:/data]},"
	const pinned = "db: {image: a, volumes: [/srv/db:/data], deploy: {placement: {constraints: [node.hostname==h2]}}},"
	for name, test := range map[string]struct {
		stopped, services string
		volumes           string // NAME=HOST, in the order of their last use
		want              string
	}{
		"new":                    {"", db, "/shop/host-srv-web=h1", `host ""`},
		"stopped":                {db, db + all, "/shop/host-srv-db=h2 /shop/host-srv-old=h1", `host "h2"`},
		"deleted":                {"", db + all, "/shop/host-srv-db=h2 /shop/host-srv-old=h1", `host "h2"`},
		"outer folder":           {"", all, "/shop/host-srv-db=h2", `host "h2"`},
		"inner folder":           {"", db, "/shop/host-srv=h2", `host "h2"`},
		"renamed project":        {"", db, "/former/host-srv-db=h2", `host "h2"`},
		"pinned":                 {pinned, db + web + all, "/shop/host-srv-web=h2", `host "h2"`},
		"two hosts":              {db + web, db + web + all, "/shop/host-srv-db=h2 /shop/host-srv-web=h1", "their files are on h1 and h2"},
		"two hosts, one chosen":  {db + web, db + web + all, "/shop/host-srv-db=h2 /shop/host-srv-web=h1 /shop/host-srv=h1", "map[/shop/db:[leaves h2, which"},
		"earlier anchor":         {pinned, db, "/shop/host-srv-db=h1", "leaves h2, which"},
		"deleted, earlier":       {"", db + all, "/shop/host-srv=h1 /shop/host-srv-db=h2", "leaves h2, which"},
		"deleted after its move": {"", db + all, "/shop/host-srv-db=h2 /shop/host-srv=h1", "moves map[]"},
	} {
		p := project(test.services)
		if test.stopped != "" {
			for _, one := range project(test.stopped).Apps {
				p.existing.Apps[one.ID] = one.Fields
			}
		}
		var volumes []Volume
		for i, text := range strings.Fields(test.volumes) {
			id, host, _ := strings.Cut(text, "=")
			volumes = append(volumes, Volume{ID: id, Name: id, Host: host, AgentID: "agent-" + host, LastUsedAt: fmt.Sprint(i)})
		}
		anchor := sortedKeys(p.anchors)[0]
		err := p.placeAnchor(anchor, volumes, nil)
		if got := fmt.Sprintf("host %q, moves %v, error %v", p.anchors[anchor].host, p.moves, err); !strings.Contains(got, test.want) {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}
