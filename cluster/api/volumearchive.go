package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"path"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/stream"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/units"
	"github.com/troupe-project/troupe/messages/wire"
)

// Volumes provides the archives of an agent's named volumes by their persistence IDs. Its errors can be
// fs.ErrNotExist, fs.ErrInvalid for an archive, and namedvolume.ErrConflict.
type Volumes interface {
	Name(ctx context.Context, id string) (string, error)
	Backup(ctx context.Context, id string, to io.Writer) error
	Restore(ctx context.Context, id string, archive io.Reader) error
}

// deployerOfVolume requires the level deployer in the group of the requested volume.
func (a *Agent) deployerOfVolume(w http.ResponseWriter, r *http.Request) bool {
	id := web.Query(r).Get("id")
	switch {
	case id == "":
		web.BadRequest("Expecting 'id=value' in query, with the persistence ID of a named volume.\n").Send(w)
		return false
	case a.config.Volumes == nil || !a.recovered(): // Until then, it is unknown which containers use the volume.
		web.Recovering("Agent").Send(w)
		return false
	}
	name, err := a.config.Volumes.Name(r.Context(), id)
	if err != nil {
		name = "/" // Only those who may use all volumes learn which ones exist.
	}
	access.Note(r, name)
	access.NoteChange(r, true) // Reading reveals the data, like a command in a task.
	return permitted(w, access.Rights(r).Require(rights.Deployer, path.Dir(name)))
}

// volumeArchive handles /volume-archive, which Mesos doesn't have.
func (a *Agent) volumeArchive(w http.ResponseWriter, r *http.Request) {
	id := web.Query(r).Get("id")
	name, err := a.config.Volumes.Name(r.Context(), id)
	web.Long(w, r)
	out := &archiveWriter{ResponseWriter: w}
	switch {
	case err != nil:
	case r.Method == http.MethodPut:
		err = a.config.Volumes.Restore(r.Context(), id, r.Body)
	default:
		err = a.backUpVolume(r, id, out)
	}
	switch {
	case err == nil && !out.begun:
		web.Empty(w, http.StatusOK)
	case err == nil:
	case out.begun:
		a.config.Log.Warn().Err(err).Str("volume", name).Msg("backup of a volume failed")
		panic(http.ErrAbortHandler) // so that the client notices the incomplete archive
	case errors.Is(err, namedvolume.ErrConflict):
		web.SetCode(w, http.StatusConflict, err)
		web.Text(w, http.StatusConflict, err.Error())
	case errors.Is(err, fs.ErrInvalid):
		web.BadRequest("%v", err).Send(w)
	case errors.Is(err, fs.ErrNotExist):
		web.Refuse(http.StatusNotFound, err.Error()).Send(w)
	default:
		web.Refuse(http.StatusInternalServerError, err.Error()).Send(w)
	}
}

// backUpVolume writes an archive. If tasks use the volume, this requires the parameter max_pause.
func (a *Agent) backUpVolume(r *http.Request, id string, out *archiveWriter) error {
	text := cmp.Or(web.Query(r).Get("max_pause"), "0secs")
	maxPause, err := units.ParseDuration(text)
	if err != nil || maxPause < 0 || maxPause > namedvolume.LongestPause {
		return fmt.Errorf("%w: max_pause=%.40q; expected a duration of at most %s", fs.ErrInvalid, text, units.FormatDuration(namedvolume.LongestPause))
	}
	err = a.config.Volumes.Backup(r.Context(), id, out)
	volumes, canPause := a.config.Volumes.(interface {
		BackupInUse(ctx context.Context, id string, maxPause time.Duration, to io.Writer, paused func(time.Duration)) error
	})
	var coded interface{ GetCode() string }
	if !canPause || maxPause == 0 || !errors.As(err, &coded) || coded.GetCode() != calls.CodeVolumeInUse {
		return err
	}
	return volumes.BackupInUse(r.Context(), id, maxPause, out, func(pause time.Duration) {
		out.Header().Set(namedvolume.PauseHeader, fmt.Sprintf("%.3f", pause.Seconds()))
	})
}

// archiveWriter begins the response with the first bytes of an archive. Until then, an error can be sent instead.
type archiveWriter struct {
	http.ResponseWriter
	begun bool
}

func (w *archiveWriter) Write(p []byte) (int, error) {
	if !w.begun {
		w.begun = true
		w.Header().Set("Content-Type", "application/x-tar")
		w.Header().Set("X-Content-Type-Options", "nosniff")
	}
	return w.ResponseWriter.Write(p)
}

// syncVolumes passes the request of a subscribed framework to the master's actor.
func (m *Master) syncVolumes(w http.ResponseWriter, r *http.Request, media web.MediaType, request *wire.SyncVolumes) {
	if !m.ready(w, r) {
		return
	}
	synced, err := handler.Ask[*wire.VolumesSynced](r.Context(), m.config.Messenger, m.config.Actor, &local.HandleSyncVolumes{
		Request: request, Principal: m.config.Principal(r), StreamId: r.Header.Get(stream.IDHeader),
	}, networkTimeout+namedvolume.HoldTime(request))
	if err != nil {
		web.Unavailable("the master doesn't respond: " + err.Error()).Send(w)
		return
	}
	web.Message(w, r, media, &local.InstanceResponse{Answer: &local.InstanceResponse_VolumesSynced{VolumesSynced: synced}})
}

// namedVolumes returns the named volumes of a framework on all connected agents, for Marathon of version 0.1.0.
func (m *Master) namedVolumes(who rights.Set, framework string) *local.ClusterVolumes {
	found := &local.ClusterVolumes{Incomplete: len(m.view.RecoveringAgents(nil)) > 0}
	for _, agent := range m.view.Agents(nil) {
		volumes := agent.Total.Filter(func(r *resources.Resource) bool {
			label, ok := namedvolume.LabelOf(r)
			return ok && label.Framework == framework && resources.PersistentVolumes(r) && who.May(rights.RegisterFramework, r.ReservationRole())
		})
		if agent.Fact.GetConnected() && !volumes.IsEmpty() {
			found.Agents = append(found.Agents, &local.AgentVolumes{AgentId: agent.ID(), Host: agent.Fact.Agent.GetHostname(), Volumes: volumes.Protos()})
		}
	}
	return found
}
