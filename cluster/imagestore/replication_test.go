package imagestore

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/images"
)

func TestPushNeedsMajority(t *testing.T) {
	c, image := startCluster(t, 3), newImage()
	first, second, third := c.masters[0], c.masters[1], c.masters[2]
	third.down()
	first.push("shop/web:1", image)
	first.down()
	second.restart() // Only its disk counts.
	second.provides("shop/web:1", image)
	expectError(t, second.tryPush("shop/web:1", newImage()), "a majority of the masters")
	second.provides("shop/web:1", image)
	second.expect("503 a majority", "GET /v2/shop/web/manifests/2", "") // It can't know that the tag doesn't exist.
}

func TestLaterPushWinsDespiteClocks(t *testing.T) {
	c, later := startCluster(t, 3), newImage()
	first, third := c.masters[0], c.masters[2]
	first.ahead.Store(int64(time.Hour))
	third.down()
	first.push("shop/web:1", newImage())
	first.down()
	third.restart()
	third.push("shop/web:1", later)
	third.down()
	first.restart()
	first.provides("shop/web:1", later)
}

func TestConcurrentPushesAgree(t *testing.T) {
	c := startCluster(t, 3)
	var pushing sync.WaitGroup
	for _, m := range c.masters {
		pushing.Go(func() {
			if err := m.tryPush("shop/web:1", newImage()); err != nil {
				t.Error(err)
			}
		})
	}
	pushing.Wait()
	digests := map[string]bool{}
	for _, m := range c.masters {
		digests[m.expect("200", "GET /v2/shop/web/manifests/1", "").Get(digestHeader)] = true
	}
	if len(digests) != 1 {
		t.Errorf("the masters disagree: %v", digests)
	}
}

func TestDeletionLosesAgainstConcurrentPush(t *testing.T) {
	c, image := startCluster(t, 1), newImage()
	m := c.masters[0]
	m.push("shop/web:1", image)
	all := m.inventory(nil)
	_, deletions := m.plan(all, all)
	m.ahead.Store(int64(-time.Hour))
	m.push("shop/web:2", image)
	expectError(t, m.commit(t.Context(), deletions...), "")
	m.provides("shop/web:2", image)
}

func TestReturningMasterLearnsDeletions(t *testing.T) {
	c := startCluster(t, 3)
	first, third := c.masters[0], c.masters[2]
	third.push("shop/web:1", newImage())
	third.down()
	first.expect("202", "DELETE /v2/shop/web/manifests/1", "")
	third.restart()
	first.catchUp()
	third.catchUp()
	first.expect("404", "GET /v2/shop/web/manifests/1", "")
	if size := sizeOf(third.files.dir); size != 0 {
		t.Errorf("%d bytes are left", size)
	}
}

func TestNewMasterFetchesEverything(t *testing.T) {
	hosttest.Long(t)
	c, image := startCluster(t, 3), newImage()
	first, third := c.masters[0], c.masters[2]
	third.down()
	first.push("shop/web:1", image)
	third.restart()
	go third.Run(t.Context())
	hosttest.Eventually(t, "the master has all files", func() error {
		if got, want := sizeOf(third.files.dir), sizeOf(first.files.dir); got != want || third.catalog.image("shop/web", "1") == nil {
			return fmt.Errorf("%d of %d bytes", got, want)
		}
		return nil
	})
	first.down()
	c.masters[1].down()
	third.provides("shop/web:1", image)
}

// corrupt changes a byte like a failing disk, without a new modification time.
func corrupt(t *testing.T, path string) {
	info, content := must(os.Stat(path)), must(os.ReadFile(path))
	content[len(content)/2]++
	expectError(t, os.WriteFile(path, content, 0), "")
	expectError(t, os.Chtimes(path, info.ModTime(), info.ModTime()), "")
}

func TestDamageIsReplaced(t *testing.T) {
	c, image := startCluster(t, 2), newImage()
	m, layer := c.masters[0], digestText(must(image.Layers())[0])
	m.push("shop/web:1", image)
	tag := filepath.Join(m.catalog.dir, key{tagKind, "shop/web", "1"}.fileName())

	corrupt(t, m.files.path(layer)) // A pull notices it.
	m.ahead.Add(int64(beforeDownload))
	m.provides("shop/web:1", image)

	corrupt(t, tag) // A start notices it.
	m.restart()
	m.reports("image_records_damaged")
	expectError(t, m.Expire(t.Context(), &c.users, time.Time{}), "damaged")
	m.catchUp()
	m.reports()

	m.provides("shop/web:1", image)
	corrupt(t, m.files.path(layer)) // The regular check notices both.
	corrupt(t, tag)
	m.ahead.Add(int64(scrubInterval))
	m.tidy(t.Context())
	c.masters[1].down()
	m.restart()
	m.provides("shop/web:1", image)
}

func TestLostFileIsReportedUntilNextPush(t *testing.T) {
	c, image := startCluster(t, 1), newImage()
	m := c.masters[0]
	m.push("shop/web:1", image)
	expectError(t, os.Truncate(m.files.path(digestText(must(image.Layers())[0])), 10), "")
	m.catchUp()
	m.reports("images_incomplete")
	expectError(t, pull(images.Host+"/shop/web:1", image, remote.WithTransport(c.agent())), "push the image again")
	m.push("shop/web:1", image)
	m.reports()
	m.provides("shop/web:1", image)
}

func TestFullStandby(t *testing.T) {
	c := startCluster(t, 3)
	first, second, third := c.masters[0], c.masters[1], c.masters[2]
	third.disk.Store(0)
	first.push("shop/web:1", newImage())
	hosttest.Eventually(t, "the leader reports the standby", func() error {
		third.catchUp()
		first.catchUp()
		if found := first.Troubles(t.Context()); len(found) != 1 || found[0].Kind != "images_not_copied" {
			return fmt.Errorf("%v", found)
		}
		return nil
	})
	second.disk.Store(0)
	digest := first.upload("403 --image_disk_reserve", "shop/web", "content")
	first.expect("404", "GET /v2/shop/web/blobs/"+digest, "")
}

func TestLeavingMasterHandsOver(t *testing.T) {
	c, image := startCluster(t, 3), newImage()
	first, second, third := c.masters[0], c.masters[1], c.masters[2]
	third.disk.Store(0)
	first.push("shop/web:1", image)
	expectError(t, first.HandOver(t.Context(), second.config.Address), "don't have all images")
	third.disk.Store(1 << 20)
	hosttest.Eventually(t, "the images are handed over", func() error { return first.HandOver(t.Context(), second.config.Address) })
	second.down()
	third.down()
	expectError(t, first.HandOver(t.Context(), second.config.Address), "") // A lost master can always be removed.
	first.down()
	third.restart()
	third.provides("shop/web:1", image)
}

func TestAgentPullsWithoutLeader(t *testing.T) {
	c, image := startCluster(t, 3), newImage()
	agent := c.agent()
	c.masters[1].down()
	c.masters[0].push("shop/web:1", image)
	c.masters[0].down()
	expectError(t, pull(images.Host+"/shop/web:1", image, remote.WithTransport(agent)), "")
}

func TestAgentSkipsHangingMaster(t *testing.T) {
	hosttest.Long(t)
	c, image := startCluster(t, 3), newImage()
	agent := c.agent()
	c.masters[0].push("shop/web:1", image)
	c.masters[2].hanging.Store(true)
	agent.noteFailure(c.masters[0].config.Address) // The hanging one comes first.
	agent.noteFailure(c.masters[1].config.Address)
	ctx, cancel := context.WithTimeout(t.Context(), responseTimeout-time.Second)
	defer cancel()
	response, err := agent.RoundTrip(must(http.NewRequestWithContext(ctx, "HEAD", "https://"+images.Host+"/v2/shop/web/manifests/1", nil)))
	expectError(t, err, "")
	if response.Body.Close(); response.Header.Get(digestHeader) != digestText(image) {
		t.Errorf("got %v", response)
	}
}

func TestDownloadsWaitForTheirTurn(t *testing.T) {
	c := startCluster(t, 1)
	m, agent := c.masters[0], c.agent()
	path := "/v2/shop/web/blobs/" + m.upload("201", "shop/web", strings.Repeat("a", smallFile+1))
	for range maxDownloads {
		m.userDownloads <- struct{}{}
	}
	_, err := (&http.Client{Timeout: 100 * time.Millisecond}).Get(m.server.URL + path)
	if !os.IsTimeout(err) {
		t.Fatalf("got %v, want a timeout", err)
	}
	response := must((&http.Client{Transport: agent}).Get("https://" + images.Host + path)) // Users can't delay agents.
	if response.Body.Close(); response.ContentLength != smallFile+1 {
		t.Errorf("got %v", response)
	}
	<-m.userDownloads
	m.expect("206 aa", "GET "+path, "", "Range", "bytes=5-6")
}

func TestOnlyMastersAndAgentsAreNodes(t *testing.T) {
	c := startCluster(t, 3)
	m, other := c.masters[0], c.masters[1]
	digest := m.upload("201", "shop/web", "content")
	file, blob := "GET "+NodePath+filesPath+digest, "GET "+NodePath+"/v2/shop/web/blobs/"+digest
	m.expect("200 content", file, "", masterHeader, other.config.Address+" "+other.tokenFor(m.config.Address))
	m.expect("403", file, "", masterHeader, other.config.Address+" "+other.tokenFor(c.masters[2].config.Address))
	m.expect("403", file, "")
	m.expect("200 content", blob, "", agentHeader, agentToken)
	m.expect("403", blob, "", agentHeader, "other")
	m.expect("404", "POST "+NodePath+"/v2/shop/web/blobs/uploads/", "", agentHeader, agentToken)
	m.expect("404", "POST "+NodePath+commitPath, "[]", agentHeader, agentToken)
}

func TestUsualPlatform(t *testing.T) {
	m := startCluster(t, 1).masters[0]
	m.expect("200", "POST "+NodePath+greetingPath, `{"platform": "linux/riscv64"}`, agentHeader, agentToken)
	if got := m.Platforms(t.Context()); got.Usual != "linux/riscv64" {
		t.Errorf("got %v", got)
	}
}

// Later versions must read the stores of earlier ones.
func TestFormat1(t *testing.T) {
	m := startCluster(t, 1).masters[0]
	expectError(t, os.CopyFS(m.config.Dir, os.DirFS("testdata/format1")), "")
	m.restart()
	m.catchUp()
	m.reports()
	m.expect(`200 ["1"]`, "GET /v2/shop/web/tags/list", "")
	m.expect("200 schemaVersion", "GET /v2/shop/web/manifests/1", "")
}
