package marathon

import (
	"encoding/json"
	"net/http"
	"strconv"
	"sync"

	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// texts caches the encoding of messages, because all clients request the same apps every few seconds and receive the
// same events. This is safe, because sent messages are never modified.
type texts[M any] struct {
	encode func(*M) []byte
	limit  int // minimum number of cached messages, unless they have more than cachedBytes

	mu             sync.Mutex
	recent, former map[*M][]byte
	size           int // of the recent texts
}

// cachedBytes is enough for twenty thousand usual apps.
const cachedBytes = 32 << 20

func (t *texts[M]) of(message *M) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := t.recent[message]
	if text != nil {
		return text
	}
	if text = t.former[message]; text == nil {
		text = t.encode(message)
	}
	if len(t.recent) >= t.limit || t.size >= cachedBytes || t.recent == nil {
		t.recent, t.former, t.size = map[*M][]byte{}, t.recent, 0
	}
	t.recent[message], t.size = text, t.size+len(text)
	return text
}

// appText returns the JSON of an app.
func (g *Gateway) appText(status *pb.AppStatus, e embeds) json.RawMessage {
	return g.appendApp(nil, status, e)
}

// appendApp appends the JSON of an app with its fields in alphabetical order. Most of it is cached, because a list can
// contain ten thousand apps that have not changed since the last request.
func (g *Gateway) appendApp(text []byte, status *pb.AppStatus, e embeds) []byte {
	definitions, allowed := &g.definitions, filter(nil)
	if e.exact {
		definitions, allowed = &g.exactDefinitions, filters()["app"]
	}
	definition := definitions.of(status.App)
	text = append(text, definition[:len(definition)-1]...)
	rare := func(name string, value any) { text = allowed.appendField(text, name, web.PlainJSON(value)) }
	if e.deployments {
		text = append(text, `,"deployments":[`...)
		for i, id := range status.Deployments {
			if i > 0 {
				text = append(text, ',')
			}
			text = strconv.AppendQuote(append(text, `{"id":`...), id) // contains only digits, letters and hyphens
			text = append(text, '}')
		}
		text = append(text, ']')
	}
	if status.Diagnosis != nil {
		rare("diagnosis", objectOf(status.Diagnosis, "reasons"))
	}
	if e.domains && len(status.Domains) > 0 {
		rare("domains", objectsOf(status.Domains))
	}
	if e.images && status.Images != nil {
		rare("images", append([]string{}, status.Images.Names...))
	}
	if e.lastFailure && status.LastFailure != nil {
		rare("lastTaskFailure", objectOf(status.LastFailure))
	}
	if e.readiness {
		rare("readinessCheckResults", objectsOf(status.Readiness))
	}
	if names := status.Names; e.names && names != nil {
		rare("names", object{"address": names.GetAddress(), "names": names.Names, "groups": names.Groups})
	}
	if e.rollout && status.Rollout != nil {
		rare("rollout", rolloutJSON(status.Rollout))
	}
	if e.scaling && len(status.Scaling) > 0 {
		rare("scaling", objectsOf(status.Scaling))
	}
	if e.domains && len(status.ServedPorts) > 0 {
		rare("servedPorts", status.ServedPorts)
	}
	if status.State != "" {
		rare("state", status.State)
	}
	if !e.statsAt.IsZero() {
		stats := taskStats(status, e.statsAt)
		rare("taskStats", stats)  // used by Marathon's web UI
		rare("tasksStats", stats) // used by Marathon's API
	}
	if e.tasks {
		rare("tasks", tasksJSON(status.Tasks))
	}
	if e.counts && status.Finished > 0 {
		rare("tasksFinished", status.Finished)
	}
	if e.counts {
		text = strconv.AppendInt(append(text, `,"tasksHealthy":`...), int64(status.Healthy), 10)
		text = strconv.AppendInt(append(text, `,"tasksRunning":`...), int64(status.Running), 10)
		text = strconv.AppendInt(append(text, `,"tasksStaged":`...), int64(status.Staged), 10)
		text = strconv.AppendInt(append(text, `,"tasksUnhealthy":`...), int64(status.Unhealthy), 10)
	}
	if e.series != nil {
		rare("traffic", e.series)
	}
	if e.domains && len(status.UnservedPorts) > 0 {
		rare("unservedPorts", status.UnservedPorts)
	}
	if e.unusedVolumes && len(status.UnusedVolumes) > 0 {
		rare("unusedVolumes", status.UnusedVolumes)
	}
	return append(text, '}')
}

// sendApps sends a list of apps under this name. It is sent in parts, so that the whole text is never in memory.
func (g *Gateway) sendApps(w http.ResponseWriter, name string, list []*pb.AppStatus, e embeds) {
	w.Header().Set("Content-Type", "application/json")
	text := append(make([]byte, 0, 2*sentAtOnce), `{"`+name+`":[`...)
	for i, status := range list {
		if i > 0 {
			text = append(text, ',')
		}
		if text = g.appendApp(text, status, e); len(text) >= sentAtOnce {
			if _, err := w.Write(text); err != nil {
				return // The client has disconnected.
			}
			text = text[:0]
		}
	}
	w.Write(append(text, "]}\n"...))
}

// sentAtOnce is the size of these parts.
const sentAtOnce = 256 << 10
