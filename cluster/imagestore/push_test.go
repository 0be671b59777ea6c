package imagestore

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/rights"
)

// manifestOf returns a manifest without layers. more continues the descriptor of its configuration.
func manifestOf(digest string, size int, more string) string {
	return fmt.Sprintf(`{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json", "config": {"digest": %q, "size": %d%s}}`, digest, size, more)
}

func TestUploadContinues(t *testing.T) {
	m := startCluster(t, 1).masters[0]
	location, part := m.expect("202", "POST /v2/shop/web/blobs/uploads/", "").Get("Location"), strings.Repeat("a", copyBuffer)
	silent := must(net.Dial("tcp", m.config.Address)) // Its client disappears without closing it.
	defer silent.Close()
	fmt.Fprintf(silent, "PATCH %s HTTP/1.1\r\nHost: master\r\nContent-Length: 999999\r\n\r\n%s", location, part)
	hosttest.Eventually(t, "the part has arrived", func() error {
		if size := sizeOf(m.uploads.dir); size != copyBuffer {
			return fmt.Errorf("%d bytes", size)
		}
		return nil
	})
	if got := m.expect("204", "GET "+location, "").Get("Range"); got != fmt.Sprint("0-", copyBuffer-1) {
		t.Fatalf("got the range %s", got)
	}
	m.restart()
	m.expect("416", "PATCH "+location, "b", "Content-Range", "0-0")
	m.expect("202", "PATCH "+location, "b", "Content-Range", fmt.Sprint(copyBuffer, "-", copyBuffer))
	blob := m.expect("201", "PUT "+location+"?digest="+digestOf([]byte(part+"bc")), "c").Get("Location")
	m.expect("200 abc", "GET "+blob, "")
	m.expect("404 BLOB_UPLOAD_UNKNOWN", "GET "+location, "")
}

func TestUnfinishedPushesExpire(t *testing.T) {
	m := startCluster(t, 1).masters[0]
	m.expect("202", "POST /v2/shop/web/blobs/uploads/", "12")
	m.upload("201", "shop/web", "3")
	for _, step := range []struct {
		after time.Duration
		bytes int64
	}{{0, 3}, {uploadLifetime, 1}, {blobLifetime, 0}} {
		m.ahead.Store(int64(step.after + time.Minute))
		if m.tidy(t.Context()); sizeOf(m.uploads.dir)+sizeOf(m.files.dir) != step.bytes {
			t.Errorf("after %v: want %d bytes", step.after, step.bytes)
		}
	}
}

func TestDigestGivesNoAccess(t *testing.T) {
	m := startCluster(t, 1).masters[0]
	digest := m.upload("201", "blog/web", "private")
	upload := m.expect("202", "POST /v2/blog/web/blobs/uploads/", "private").Get("Docker-Upload-UUID")
	mount := "POST /v2/shop/web/blobs/uploads/?from=blog/web&mount=" + digest
	for _, step := range [][3]string{
		{"403", "GET /v2/blog/web/blobs/" + digest},
		{"403", "POST /v2/shop2/web/blobs/uploads/"},
		{"403", "POST /v2/shop/blobs/uploads/"},
		{"400 NAME_INVALID", "GET /v2/shop/../blog/web/blobs/" + digest},
		{"202", mount},
		{"400 DIGEST_INVALID", "POST /v2/shop/web/blobs/uploads/?digest=" + digest},
		{"404", "PUT /v2/shop/web/blobs/uploads/" + upload + "?digest=" + digest},
		{"400 MANIFEST_BLOB_UNKNOWN", "PUT /v2/shop/web/manifests/1", manifestOf(digest, 7, "")},
		{"404", "GET /v2/shop/web/blobs/" + digest},
	} {
		m.expect(step[0], step[1], step[2], groupHeader, "/shop")
	}
	m.expect("201", mount, "") // An admin may read both.
	m.expect("200 private", "GET /v2/shop/api/blobs/"+digest, "", groupHeader, "/shop")
}

func TestInvalidRequests(t *testing.T) {
	m := startCluster(t, 1).masters[0]
	digest, put := m.upload("201", "shop/web", "{}"), "PUT /v2/shop/web/manifests/"
	valid := manifestOf(digest, 2, "")
	for _, step := range [][3]string{
		{"400 MANIFEST_INVALID", put + "1", "text"},
		{"400 MANIFEST_INVALID", put + "1", "null"},
		{"400 text/html", put + "1", `{"schemaVersion": 2, "mediaType": "text/html"}`},
		{"400 has 2 bytes", put + "1", manifestOf(digest, 1, "")},
		{"400 foreign layer", put + "1", manifestOf(digest, 2, `, "urls": ["`+m.server.URL+`"]`)},
		{"400 too many fields", put + "1", `{"layers": [` + strings.Repeat("{},", 100_000) + `{}]}`},
		{"413", put + "1", valid + strings.Repeat(" ", maxManifest)},
		{"400 not a valid tag", put + "-1", valid},
		{"400 DIGEST_INVALID", put + digest, valid},
		{"400 NAME_INVALID", "PUT /v2/Shop/web/manifests/1", valid},
		{"404", "GET /v2/shop/web/blobs/.."},
		{"405", "DELETE /v2/shop/web/blobs/" + digest},
		{"404", "GET /v2/apps"},
		{"400", "GET /v2/shop/web/tags/list?n=-1"},
		{`200 "tags":[]`, "GET /v2/shop/web/tags/list"},
	} {
		m.expect(step[0], step[1], step[2])
	}
}

func TestDiskKeepsItsReserve(t *testing.T) {
	m := startCluster(t, 1).masters[0]
	m.disk.Store(3 * copyBuffer)
	m.upload("403 1MB of its disk must stay free", "shop/web", strings.Repeat("a", 40*copyBuffer))
	m.upload("201", "shop/web", strings.Repeat("a", 3*copyBuffer)) // The refused one has left nothing.
	m.upload("403", "shop/web", "a")
	m.disk.Add(-1)
	m.reports("images_without_room")
}

func TestGroupHasLimit(t *testing.T) {
	m := startCluster(t, 1).masters[0]
	third := func(letter string) string { return strings.Repeat(letter, 400<<10) }
	m.upload("201", "shop/a/web", third("a"), groupHeader, "/shop")
	unfinished := m.expect("202", "POST /v2/shop/web/blobs/uploads/", third("b"), groupHeader, "/shop").Get("Location")
	m.upload("403 /shop would exceed its limit of 1MB", "shop/web", third("c"), groupHeader, "/shop")
	m.upload("201", "blog/web", third("c"), groupHeader, "/blog")
	m.expect("204", "DELETE "+unfinished, "")
	m.upload("201", "shop/web", third("c"), groupHeader, "/shop")
	m.upload("201", "shop/web", third("d")) // Admins have no limit.
	used := m.catalog.usageOf(rights.Share{Group: "/blog"}).items
	expectError(t, m.checkShares(deployerOf("/blog"), "blog/web", usage{items: maxItems - used + 1}), "images, tags and layers")
}
