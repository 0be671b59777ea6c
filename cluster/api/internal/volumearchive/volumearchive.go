// Package volumearchive lets deployers read and fill the named volumes of an agent as tar archives. Mesos doesn't have this endpoint.
package volumearchive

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

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/units"
)

// Volumes provides the archives of an agent's named volumes by their persistence IDs. Its errors can be
// fs.ErrNotExist, fs.ErrInvalid for an archive, and namedvolume.ErrConflict.
type Volumes interface {
	Name(ctx context.Context, id string) (string, error)
	Backup(ctx context.Context, id string, to io.Writer) error
	BackupInUse(ctx context.Context, id string, maxPause time.Duration, to io.Writer, paused func(time.Duration)) error
	Restore(ctx context.Context, id string, archive io.Reader) error
}

// Server handles /volume-archive.
type Server struct {
	// Volumes is nil if the agent has none.
	Volumes   Volumes
	Recovered func() bool
	Log       zerolog.Logger
}

// Authorize requires the level deployer in the group of the requested volume.
func (s *Server) Authorize(w http.ResponseWriter, r *http.Request) bool {
	id := web.Query(r).Get("id")
	switch {
	case id == "":
		web.BadRequest("Expecting 'id=value' in query, with the persistence ID of a named volume.\n").Send(w)
		return false
	case s.Volumes == nil || !s.Recovered(): // Until then, it is unknown which containers use the volume.
		web.Recovering("Agent").Send(w)
		return false
	}
	name, err := s.Volumes.Name(r.Context(), id)
	if err != nil {
		name = "/" // Only those who may use all volumes learn which ones exist.
	}
	access.Note(r, name)
	access.NoteChange(r, true) // Reading reveals the data, like a command in a task.
	return handler.Permitted(w, access.Rights(r).Require(rights.Deployer, path.Dir(name)))
}

// ServeHTTP handles a request that Authorize has permitted.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	id := web.Query(r).Get("id")
	name, err := s.Volumes.Name(r.Context(), id)
	web.Long(w, r)
	out := &archiveWriter{ResponseWriter: w}
	switch {
	case err != nil:
	case r.Method == http.MethodPut:
		err = s.Volumes.Restore(r.Context(), id, r.Body)
	default:
		err = s.backUp(r, id, out)
	}
	switch {
	case err == nil && !out.begun:
		web.Empty(w, http.StatusOK)
	case err == nil:
	case out.begun:
		s.Log.Warn().Err(err).Str("volume", name).Msg("backup of a volume failed")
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

// backUp writes an archive. If tasks use the volume, this requires the parameter max_pause.
func (s *Server) backUp(r *http.Request, id string, out *archiveWriter) error {
	text := cmp.Or(web.Query(r).Get("max_pause"), "0secs")
	maxPause, err := units.ParseDuration(text)
	if err != nil || maxPause < 0 || maxPause > namedvolume.LongestPause {
		return fmt.Errorf("%w: max_pause=%.40q; expected a duration of at most %s", fs.ErrInvalid, text, units.FormatDuration(namedvolume.LongestPause))
	}
	err = s.Volumes.Backup(r.Context(), id, out)
	var coded interface{ GetCode() string }
	if maxPause == 0 || !errors.As(err, &coded) || coded.GetCode() != calls.CodeVolumeInUse {
		return err
	}
	return s.Volumes.BackupInUse(r.Context(), id, maxPause, out, func(pause time.Duration) {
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
