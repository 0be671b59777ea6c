package election

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/text"
)

// A recovered log or a restored backup begins a new cluster. Masters of the former cluster may return with their disks
// and elect a leader. A client that followed it would lose all changes since, and Marathon would kill newer apps.
//
// Clients therefore never return to a cluster that was founded earlier than the one that they know. The exception is a
// master of the known cluster that reports an earlier one: an operator has undone the recovery there, or a clock was
// wrong.

// lineage is the latest cluster that this process has found at a list of masters.
type lineage struct {
	configured string
	file       string // keeps the cluster for the next process; empty: none
	surveyed   sync.Once

	mu      sync.Mutex
	founded int64    // in seconds since 1970; 0: unknown
	masters []string // addresses at which the cluster has responded
}

// lineages contains a *lineage for each list of masters and file. It is global, because a process creates new sources and
// clients whenever it has lost its leader, which is when it needs this knowledge.
var lineages sync.Map

func (l list) lineage() *lineage {
	known := &lineage{configured: l.String()}
	if l.options.MastersFile != "" {
		known.file = l.options.MastersFile + ".cluster"
	}
	shared, _ := lineages.LoadOrStore([2]string{known.configured, known.file}, known)
	return shared.(*lineage)
}

// CheckCluster returns an error if a response comes from a master of a cluster that was replaced by the one that the source
// follows.
func CheckCluster(source Source, response *http.Response, log zerolog.Logger) error {
	l, listed := source.(list)
	founded := foundedOf(response)
	if !listed || founded == 0 {
		return nil
	}
	known, address := l.lineage(), response.Request.URL.Host
	known.surveyed.Do(func() {
		known.load(log)
		l.survey(known, address, response.Header.Get(calls.MastersHeader), log)
	})
	return known.accept(address, founded, log)
}

// foundedOf returns when the cluster of a master was founded; 0: unknown.
func foundedOf(response *http.Response) int64 {
	founded, _ := strconv.ParseInt(response.Header.Get(calls.FoundedHeader), 10, 64)
	return founded
}

// surveyTimeout is short, because each tool waits for it while a master's host is down.
const surveyTimeout = 300 * time.Millisecond

// survey queries the other masters, because the first one that responds to a process may belong to a former cluster.
func (l list) survey(known *lineage, first, members string, log zerolog.Logger) {
	ctx, cancel := context.WithTimeout(context.Background(), surveyTimeout)
	defer cancel()
	var queries sync.WaitGroup
	for _, address := range union(l.addresses, strings.FieldsFunc(members, func(r rune) bool { return r == ',' })) {
		if address == first {
			continue
		}
		queries.Go(func() {
			response, err := l.query(ctx, address)
			if err != nil {
				return
			}
			response.Body.Close()
			if founded := foundedOf(response); founded != 0 {
				_ = known.accept(address, founded, log) // The latest cluster remains, in any order.
			}
		})
	}
	queries.Wait()
}

// errFormerCluster is the error for responses of a master whose cluster was replaced.
var errFormerCluster = errors.New("belongs to a former cluster")

// accept records the cluster of the master at an address, unless it is a former one.
func (k *lineage) accept(address string, founded int64, log zerolog.Logger) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	member := slices.Contains(k.masters, address)
	switch {
	case founded == k.founded && member:
		return nil
	case founded == k.founded:
		k.masters = append(k.masters, address)
	case founded > k.founded || member:
		k.founded, k.masters = founded, []string{address}
	default:
		undo := "restart this program"
		if k.file != "" {
			undo = "remove " + k.file + " and " + undo
		}
		return fmt.Errorf("master %s %w, which was replaced by the cluster at %s; to return to the former one, %s",
			address, errFormerCluster, strings.Join(k.masters, ","), undo)
	}
	if k.file != "" {
		content := fmt.Sprintln(k.configured, k.founded, strings.Join(k.masters, ","))
		if err := durable.WriteFile(k.file, []byte(content), 0o644); err != nil && !errors.Is(err, fs.ErrPermission) {
			log.Warn().Err(err).Msg("failed to store the current cluster")
		}
	}
	return nil
}

// load reads the stored cluster. It is ignored if the configured list has changed.
func (k *lineage) load(log zerolog.Logger) {
	if k.file == "" {
		return
	}
	var configured, masters string
	var founded int64
	content, err := text.ReadFile(k.file)
	if err == nil {
		_, err = fmt.Sscan(content, &configured, &founded, &masters)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		log.Warn().Err(err).Str("file", k.file).Msg("failed to read the stored cluster")
	case configured == k.configured:
		k.founded, k.masters = founded, strings.Split(masters, ",")
	}
}
