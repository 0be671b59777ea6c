package imagestore

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/rights"
)

// This file has the routes and the reads of https://github.com/opencontainers/distribution-spec. push.go has the changes.

// Caller is an authenticated user.
type Caller struct {
	Principal string
	Levels    rights.Set
	// CheckTag returns why the user may not give REPOSITORY:TAG another image, or the status 0; optional.
	CheckTag func(name string) (status int, reason string)
}

// call is a request of the distribution API.
type call struct {
	*Store
	Caller
	w         http.ResponseWriter
	r         *http.Request
	fromAgent bool
	// users is only needed for deletions.
	users Users
	// name is a tag, a digest or the ID of an upload.
	repository, name string
}

var resourcePath = pattern.Of(`^/(.+)/(manifests|blobs/uploads|blobs|tags)/([^/]*)$`)

// routes lists the requests with the level that they require in the group of their repository. An image can contain source
// code and passwords, so viewers can't pull it.
var routes = []struct {
	resource, methods string
	level             rights.Level
	serve             func(*call) error
}{
	{"tags", "GET HEAD", rights.Viewer, (*call).listTags},
	{"manifests", "GET HEAD", rights.Deployer, (*call).getManifest},
	{"manifests", "PUT", rights.Deployer, (*call).putManifest},
	{"manifests", "DELETE", rights.Deployer, (*call).deleteManifest},
	{"blobs", "GET HEAD", rights.Deployer, (*call).getBlob},
	{"blobs/uploads", "POST", rights.Deployer, (*call).beginUpload},
	{"blobs/uploads", "GET HEAD PATCH PUT DELETE", rights.Deployer, (*call).continueUpload},
}

const digestHeader = "Docker-Content-Digest"

// ServeUser handles a request below images.DistributionPath.
func (s *Store) ServeUser(w http.ResponseWriter, r *http.Request, caller Caller, users Users) {
	w = patientWriter{w}
	if err := (&call{Store: s, Caller: caller, w: w, r: r, users: users}).serve(); err != nil {
		if r.Header.Get("Expect") == "" {
			_, _ = io.Copy(io.Discard, r.Body) // Clients that are still sending would only report a closed connection. The read deadline ends this.
		}
		sendError(w, err)
	}
}

// NeedsLeader reports whether a request for ServeUser needs the users of images.
func NeedsLeader(r *http.Request) bool {
	parts := resourcePath().FindStringSubmatch(r.URL.Path)
	return r.Method == http.MethodDelete && parts != nil && parts[2] == "manifests"
}

func (c *call) serve() error {
	_, path, _ := strings.Cut(c.r.URL.Path, images.DistributionPath)
	if path == "" || path == "/" {
		return sendJSON(c.w, struct{}{})
	}
	parts := resourcePath().FindStringSubmatch(path)
	if parts == nil || parts[2] == "tags" && parts[3] != "list" {
		return refuse(http.StatusNotFound, "UNSUPPORTED", "unknown path; below /v2, a master serves only the manifests, blobs and tags of images")
	}
	c.repository, c.name = parts[1], parts[3]
	if err := images.CheckRepository(c.repository); err != nil {
		return refuse(http.StatusBadRequest, "NAME_INVALID", "%v", err)
	}
	for _, route := range routes {
		if route.resource != parts[2] || !slices.Contains(strings.Fields(route.methods), c.r.Method) {
			continue
		}
		if err := c.Levels.Require(route.level, images.Group(c.repository)); err != nil {
			return denied("%v", err)
		}
		return route.serve(c)
	}
	return refuse(http.StatusMethodNotAllowed, "UNSUPPORTED", "%s is not supported for %s", c.r.Method, parts[2])
}

// errorBody is the format of errors in the distribution API.
type errorBody struct {
	Errors [1]struct {
		Code    string `json:"code"`
		Message string `json:"message"`
	} `json:"errors"`
}

func sendError(w http.ResponseWriter, err error) {
	refused, body := refusalOf(err), errorBody{}
	body.Errors[0].Code, body.Errors[0].Message = refused.code, refused.text
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(refused.status)
	_ = json.NewEncoder(w).Encode(body) // The client may have disconnected.
}

func sendJSON(w http.ResponseWriter, value any) error {
	content, err := json.Marshal(value)
	if err == nil {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(content) // The client may have disconnected.
	}
	return err
}

func unknownImage(repository, reference string) error {
	return refuse(http.StatusNotFound, "MANIFEST_UNKNOWN", "the masters have no image %.400s; see `troupe image list`", shortName(repository, reference))
}

// shortName returns the name of an image as commands accept it.
func shortName(repository, reference string) string {
	if images.IsDigest(reference) {
		return repository + "@" + reference
	}
	return repository + ":" + reference
}

func (c *call) getManifest() error {
	image := c.catalog.get(imageKind, c.repository, c.name)
	if image == nil {
		err := c.readMajority(c.r.Context())
		if image = c.catalog.image(c.repository, c.name); image == nil && err != nil {
			return err
		}
	}
	// Clients skip the push of an image that exists, but only a push brings lost files back.
	if image == nil || c.r.Method == http.MethodHead && !c.fromAgent && c.isIncomplete(image) {
		return unknownImage(c.repository, c.name)
	}
	err := c.send(image.Name, image.Files[image.Name], image.MediaType)
	if c.fromAgent && errors.Is(err, errLost) { // After 404, the agent would ask no other master.
		return refuse(http.StatusServiceUnavailable, "UNAVAILABLE", "%v", err)
	}
	return err
}

func (c *call) getBlob() error {
	size, found := c.catalog.sizeIn(c.repository, c.name)
	if !found {
		err := c.readMajority(c.r.Context())
		// The push that follows HEAD reports the error, with a body.
		if size, found = c.catalog.sizeIn(c.repository, c.name); !found && err != nil && c.r.Method == http.MethodGet {
			return err
		}
	}
	if !found {
		return refuse(http.StatusNotFound, "BLOB_UNKNOWN", "the group %s has no blob %.100s", images.Group(c.repository), c.name)
	}
	return c.send(c.name, size, "application/octet-stream")
}

// agentPatience is how long the download of an agent waits for its turn before the agent tries another master.
const agentPatience = responseTimeout / 2

// send responds with a file, which it first fetches if it is missing or damaged.
func (c *call) send(digest string, size int64, mediaType string) error {
	maxAge := beforePush
	if c.r.Method == http.MethodGet {
		maxAge = beforeDownload
	}
	if err := c.ensure(c.r.Context(), digest, size, maxAge, ""); err != nil {
		return err
	}
	if c.fromAgent {
		return c.sendFile(c.w, c.r, digest, mediaType, c.agentDownloads, agentPatience)
	}
	return c.sendFile(c.w, c.r, digest, mediaType, c.userDownloads, 0)
}

// sendFile responds with a verified file, or a range of it. See awaitTurn for places and patience.
func (s *Store) sendFile(w http.ResponseWriter, r *http.Request, digest, mediaType string, places chan struct{}, patience time.Duration) error {
	if info, err := os.Stat(s.files.path(digest)); err == nil && info.Size() > smallFile && r.Method == http.MethodGet {
		done, err := awaitTurn(r.Context(), places, patience)
		if err != nil {
			return err
		}
		defer done()
	}
	file, err := os.Open(s.files.path(digest))
	if err != nil {
		return err
	}
	defer file.Close()
	w.Header().Set("Content-Type", mediaType)
	w.Header().Set("X-Content-Type-Options", "nosniff") // The web UI has the same origin.
	w.Header().Set("Etag", strconv.Quote(digest))
	w.Header().Set(digestHeader, digest)
	http.ServeContent(w, r, "", time.Time{}, file)
	return nil
}

func (c *call) listTags() error {
	if err := c.readMajority(c.r.Context()); err != nil {
		return err
	}
	query, tags, exists := c.r.URL.Query(), []string{}, false
	for _, r := range c.catalog.all() {
		exists = exists || r.Repository == c.repository
		if r.Repository == c.repository && r.Kind == tagKind && r.Name > query.Get("last") {
			tags = append(tags, r.Name)
		}
	}
	if !exists {
		return refuse(http.StatusNotFound, "NAME_UNKNOWN", "the masters have no repository %s; see `troupe image list`", c.repository)
	}
	slices.Sort(tags)
	switch n, err := strconv.Atoi(query.Get("n")); {
	case !query.Has("n"):
	case err != nil || n < 0:
		return refuse(http.StatusBadRequest, "UNSUPPORTED", "invalid parameter n: expected a number of tags")
	case n < len(tags):
		if tags = tags[:n]; n > 0 {
			c.w.Header().Set("Link", fmt.Sprintf(`<%s?n=%d&last=%s>; rel="next"`, c.location("tags", "list"), n, tags[n-1]))
		}
	}
	return sendJSON(c.w, map[string]any{"name": c.repository, "tags": tags})
}

func (c *call) deleteManifest() error {
	_, err := c.Delete(c.r.Context(), c.repository, c.name, c.Levels, c.users)
	if err == nil {
		c.w.WriteHeader(http.StatusAccepted)
	}
	return err
}

func (c *call) location(resource, name string) string {
	return images.DistributionPath + "/" + c.repository + "/" + resource + "/" + name
}
