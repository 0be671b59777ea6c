package imagestore

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"runtime"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/messages/images"
)

// This file authenticates masters and agents, which need no shared key, credential or leader for images.
//
// A master has a random token for each other one, and publishes its digest. The receiver of a token asks the sender's address
// for that digest, so it trusts the list of masters and their certificates. An agent sends the token with whose digest it has
// registered, and the leader passes these digests to the other masters.

// NodePath is the endpoint for other masters and for agents.
const NodePath = "/image-store"

// Paths below NodePath. Agents also read below images.DistributionPath.
const (
	identityPath = "/identity"
	changesPath  = "/changes"
	commitPath   = "/commit"
	filesPath    = "/files/"
	greetingPath = "/greeting"
)

const (
	masterHeader = "Troupe-Master" // ADDRESS TOKEN
	agentHeader  = "Troupe-Agent"  // TOKEN
	// maxRecords limits the size of the records in a request or a response.
	maxRecords = 1 << 30
)

// ServeNode handles a request below NodePath.
func (s *Store) ServeNode(w http.ResponseWriter, r *http.Request) {
	w = patientWriter{w}
	_, path, _ := strings.Cut(r.URL.Path, NodePath)
	var err error
	if path == identityPath {
		err = sendJSON(w, digestOf([]byte(s.tokenFor(r.URL.Query().Get("for")))))
	} else if master := s.sendingMaster(r); master != "" {
		err = s.serveMaster(w, r, path, master)
	} else if agent := s.sendingAgent(r); agent != "" {
		err = s.serveAgent(w, r, path, agent)
	} else {
		err = errStranger
	}
	if err != nil {
		sendError(w, err)
	}
}

var (
	errStranger    = refuse(http.StatusForbidden, "UNAUTHORIZED", "expected a request of a master or a registered agent of this cluster")
	errUnknownPath = refuse(http.StatusNotFound, "UNSUPPORTED", "unknown request")
)

func (s *Store) serveMaster(w http.ResponseWriter, r *http.Request, path, sender string) error {
	switch digest := strings.TrimPrefix(path, filesPath); {
	case path == changesPath:
		var since position
		if err := readJSON(r, &since, maxRecords); err != nil {
			return err
		}
		return sendJSON(w, s.changesSince(r.Context(), since))
	case path == commitPath:
		var records []*record
		if err := readJSON(r, &records, maxRecords); err != nil {
			return err
		}
		if err := s.accept(r.Context(), records, sender); err != nil {
			return err
		}
		return sendJSON(w, struct{}{})
	case images.IsDigest(digest):
		if err := s.files.verify(digest, beforeDownload); err != nil {
			return refuse(http.StatusNotFound, "BLOB_UNKNOWN", "%v", err)
		}
		return s.sendFile(w, r, digest, "application/octet-stream", s.masterDownloads, 0)
	}
	return errUnknownPath
}

// greeting is what an agent sends to each new leader, which responds with the addresses of all masters.
type greeting struct {
	Platform string `json:"platform"`
}

func (s *Store) serveAgent(w http.ResponseWriter, r *http.Request, path, agent string) error {
	switch {
	case path == greetingPath:
		var greeted greeting
		if err := readJSON(r, &greeted, 1<<10); err != nil {
			return err
		}
		s.mu.Lock()
		s.platforms[agent] = greeted.Platform
		s.mu.Unlock()
		masters, _ := s.config.Masters(r.Context())
		return sendJSON(w, masters)
	case r.Method == http.MethodGet, r.Method == http.MethodHead:
		return (&call{Store: s, w: w, r: r, fromAgent: true}).serve()
	}
	return errUnknownPath
}

func readJSON(r *http.Request, into any, limit int64) error {
	if err := json.NewDecoder(io.LimitReader(r.Body, limit)).Decode(into); err != nil {
		return refuse(http.StatusBadRequest, "UNSUPPORTED", "invalid request: %v", err)
	}
	return nil
}

func (s *Store) tokenFor(master string) string {
	code := hmac.New(sha256.New, []byte(s.secret))
	code.Write([]byte(master))
	return fmt.Sprintf("%x", code.Sum(nil))
}

// master returns the client for another master.
func (s *Store) master(address string) rest.Client {
	return rest.Client{
		HTTP: s.config.HTTP, URL: s.config.Scheme + "://" + address + NodePath, Limit: maxRecords,
		Header: http.Header{masterHeader: {s.config.Address + " " + s.tokenFor(address)}},
	}
}

// errNoStore is the failure at a master of Apache Mesos.
var errNoStore = errors.New("it stores no images")

// failureAt converts the error of a request to a master. Only a lack of space is permanent.
func failureAt(address string, err error) error {
	if err == nil {
		return nil
	}
	var body errorBody
	if refused := rest.Refusal(err); refused != nil && json.Unmarshal(refused.Body, &body) == nil {
		if err = errors.New(body.Errors[0].Message); body.Errors[0].Code == "DENIED" {
			return denied("%v", err)
		}
	} else if rest.StatusOf(err) == http.StatusNotFound {
		err = errNoStore
	} else if failed, is := errors.AsType[*url.Error](err); is {
		err = failed.Err
	}
	return fmt.Errorf("master at %s: %w", address, err)
}

// sendingMaster returns the address of the master that has sent a request; empty if it is from somebody else.
func (s *Store) sendingMaster(r *http.Request) string {
	address, token, found := strings.Cut(r.Header.Get(masterHeader), " ")
	if !found {
		return ""
	}
	if others, _ := s.others(r.Context()); !slices.Contains(others, address) {
		return ""
	}
	if digest := digestOf([]byte(token)); s.peer(address).identity != digest {
		ctx, cancel := context.WithTimeout(r.Context(), readTimeout)
		defer cancel()
		var published string
		if _, err := s.master(address).Call(ctx, http.MethodGet, identityPath+"?for="+url.QueryEscape(s.config.Address), nil, &published); err != nil || published != digest {
			return ""
		}
		s.updatePeer(address, func(p *peer) { p.identity = digest })
	}
	return address
}

// sendingAgent returns the digest of the token of the agent that has sent a request; empty if it is from somebody else.
func (s *Store) sendingAgent(r *http.Request) string {
	token := r.Header.Get(agentHeader)
	if token == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(token))
	agent := string(sum[:])
	if !s.knownLeadership().agents[agent] {
		s.shared.Do("agents", func() (any, error) {
			if s.lead(s.ctx) == nil {
				s.readAll(s.ctx)
			}
			return nil, nil
		})
	}
	if !s.knownLeadership().agents[agent] {
		return ""
	}
	return agent
}

// knownLeadership is the last Leadership of any master. It is immutable.
type knownLeadership struct {
	fingerprint string // empty if there was none
	agents      map[string]bool
}

func (l *Leadership) fingerprint() string {
	sum := sha256.New()
	for _, agent := range l.Agents {
		sum.Write(agent)
	}
	return digestIn(sum)
}

func (s *Store) knownLeadership() knownLeadership {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leadership
}

// lead returns nil unless this master leads. It also updates the known value.
func (s *Store) lead(ctx context.Context) *Leadership {
	own := s.config.Leadership(ctx)
	s.learn(own)
	return own
}

func (s *Store) learn(l *Leadership) {
	if l == nil || l.fingerprint() == s.knownLeadership().fingerprint {
		return
	}
	known := knownLeadership{l.fingerprint(), map[string]bool{}}
	for _, agent := range l.Agents {
		known.agents[string(agent)] = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leadership = known
	maps.DeleteFunc(s.platforms, func(agent, _ string) bool { return !known.agents[agent] })
}

const ownPlatform = "linux/" + runtime.GOARCH

// Platforms returns those of the connected agents. Only the leading master knows them.
func (s *Store) Platforms(ctx context.Context) images.Platforms {
	s.lead(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := map[string]int{}
	for _, platform := range s.platforms {
		counts[platform]++
	}
	candidates := append([]string{ownPlatform}, slices.Sorted(maps.Keys(counts))...)
	return images.Platforms{Agents: counts, Usual: slices.MaxFunc(candidates, func(a, b string) int { return cmp.Compare(counts[a], counts[b]) })}
}
