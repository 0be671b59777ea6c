package imagestore

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	imagevalidate "github.com/google/go-containerregistry/pkg/v1/validate"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/rights"
)

// cluster has stores on loopback ports. The first one leads. Tests call the steps of Run themselves.
type cluster struct {
	t       *testing.T
	masters []*master
	users   listedUsers
}

type master struct {
	*Store
	t      *testing.T
	server *httptest.Server
	// serving is the store behind the port; nil while the master is down.
	serving  atomic.Pointer[Store]
	requests sync.RWMutex
	hanging  atomic.Bool
	// ahead is added to the clock, and disk is the space for images.
	ahead, disk atomic.Int64
}

const (
	agentToken  = "token of the agent"
	testReserve = 1 << 20
	groupHeader = "Deployer-Of" // The tests' authentication. Without it, the caller is an admin.
)

func startCluster(t *testing.T, size int) *cluster {
	t.Parallel()
	c := &cluster{t: t}
	var addresses []string
	for i := range size {
		m, dir := &master{t: t}, t.TempDir()
		m.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { c.serve(m, w, r) }))
		addresses, c.masters = append(addresses, m.server.Listener.Addr().String()), append(c.masters, m)
		m.disk.Store(1 << 40)
		m.Store = Open(Config{
			Dir: dir, Reserve: testReserve, GroupLimit: 1 << 20, Address: addresses[i], Scheme: "http", HTTP: m.server.Client(), Log: zerolog.Nop(),
			Masters: func(context.Context) ([]string, int) { return addresses, size/2 + 1 },
			Leadership: func(context.Context) *Leadership {
				if agent := sha256.Sum256([]byte(agentToken)); i == 0 {
					return &Leadership{Agents: [][]byte{agent[:]}}
				}
				return nil
			},
			now: func() time.Time { return time.Now().Add(time.Duration(m.ahead.Load())) },
			freeSpace: func(string) (int64, error) {
				return testReserve + m.disk.Load() - sizeOf(dir+"/blobs") - sizeOf(dir+"/uploads"), nil
			},
		})
		m.serving.Store(m.Store)
	}
	t.Cleanup(func() {
		for _, m := range c.masters {
			m.down()
			m.server.Close()
		}
	})
	return c
}

func (c *cluster) serve(m *master, w http.ResponseWriter, r *http.Request) {
	m.requests.RLock()
	defer m.requests.RUnlock()
	switch store := m.serving.Load(); {
	case store == nil:
		panic(http.ErrAbortHandler)
	case m.hanging.Load():
		<-store.ctx.Done()
	case strings.HasPrefix(r.URL.Path, NodePath):
		store.ServeNode(w, r)
	default:
		store.ServeUser(w, r, Caller{Levels: deployerOf(r.Header.Get(groupHeader))}, &c.users)
	}
}

func deployerOf(group string) rights.Set {
	if group == "" {
		return nil
	}
	return rights.Levels(map[string]rights.Level{group: rights.Deployer})
}

func sizeOf(dir string) (sum int64) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil {
			sum += info.Size()
		}
	}
	return sum
}

// down stops a master, and waits until it no longer writes.
func (m *master) down() {
	m.serving.Store(nil)
	m.close()
	m.requests.Lock()
	defer m.requests.Unlock()
}

func (m *master) restart() {
	m.serving.Store(nil)
	m.close()
	m.Store = Open(m.config)
	m.serving.Store(m.Store)
}

// catchUp does what Run does within seconds.
func (m *master) catchUp() {
	m.readAll(m.t.Context())
	m.repair(m.t.Context())
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newImage() v1.Image { return must(random.Image(1000, 2)) }

func digestText(of interface{ Digest() (v1.Hash, error) }) string { return must(of.Digest()).String() }

func (m *master) options() []remote.Option {
	return []remote.Option{remote.WithRetryStatusCodes(), remote.WithRetryBackoff(remote.Backoff{Steps: 1}), remote.WithTransport(&http.Transport{DisableKeepAlives: true})}
}

func (m *master) tryPush(tag string, image remote.Taggable) error {
	return remote.Push(must(name.ParseReference(m.config.Address+"/"+tag)), image, m.options()...)
}

func (m *master) push(tag string, image remote.Taggable) {
	m.t.Helper()
	expectError(m.t, m.tryPush(tag, image), "")
}

// provides pulls all of an image.
func (m *master) provides(tag string, want v1.Image) {
	m.t.Helper()
	expectError(m.t, pull(m.config.Address+"/"+tag, want, m.options()...), "")
}

func pull(tag string, want v1.Image, options ...remote.Option) error {
	got, err := remote.Image(must(name.ParseReference(tag)), options...)
	if err != nil {
		return err
	}
	if digestText(got) != digestText(want) {
		return fmt.Errorf("%s is another image", tag)
	}
	return imagevalidate.Image(got)
}

// expectError requires an error with a text, or none if the text is empty.
func expectError(t *testing.T, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
		t.Fatalf("got the error %v, want %q", err, text)
	}
}

// expect sends "METHOD PATH" with the names and values of headers. The response must have the status and the text in want.
func (m *master) expect(want, line, body string, headers ...string) http.Header {
	m.t.Helper()
	method, path, _ := strings.Cut(line, " ")
	request := must(http.NewRequest(method, m.server.URL+path, io.MultiReader(strings.NewReader(body)))) // without a length
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	request.Close = true
	response := must(m.server.Client().Do(request))
	defer response.Body.Close()
	status, text, _ := strings.Cut(want, " ")
	if got := must(io.ReadAll(response.Body)); fmt.Sprint(response.StatusCode) != status || !bytes.Contains(got, []byte(text)) {
		m.t.Fatalf("%s: got %d %.400s, want %s", line, response.StatusCode, got, want)
	}
	return response.Header
}

// upload sends a blob in one request.
func (m *master) upload(want, repository, content string, headers ...string) (digest string) {
	m.t.Helper()
	digest = digestOf([]byte(content))
	m.expect(want, "POST /v2/"+repository+"/blobs/uploads/?digest="+digest, content, headers...)
	return digest
}

func (m *master) reports(kinds ...string) {
	m.t.Helper()
	var got []string
	for _, found := range m.Troubles(m.t.Context()) {
		got = append(got, found.Kind)
	}
	if !slices.Equal(got, kinds) {
		m.t.Fatalf("got the problems %v, want %v", m.Troubles(m.t.Context()), kinds)
	}
}

// agent returns the client of an agent that has greeted the leader, and then lost it.
func (c *cluster) agent() *Client {
	client := &Client{Transport: &http.Transport{DisableKeepAlives: true}, Scheme: "http", Token: agentToken, Leader: func() string { return "" }}
	expectError(c.t, client.greet(c.t.Context(), c.masters[0].config.Address), "")
	return client
}

// listedUsers implements Users. cmd/e2e tests the real ones.
type listedUsers struct {
	uses    []Use
	unknown error
	// meanwhile is called by Forget.
	meanwhile func()
}

func (l *listedUsers) add(kind, image string) {
	l.uses = append(l.uses, Use{User: images.User{Kind: kind, ID: "/shop/" + kind}, Image: images.Host + "/" + image})
}

func (l *listedUsers) Uses(context.Context) ([]Use, error) { return l.uses, l.unknown }

func (l *listedUsers) Forget(_ context.Context, versions []Use) error {
	l.uses = slices.DeleteFunc(l.uses, func(use Use) bool { return slices.Contains(versions, use) })
	if l.meanwhile != nil {
		l.meanwhile()
	}
	return nil
}
