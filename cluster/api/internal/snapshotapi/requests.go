package snapshotapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/version"
)

// requireFor checks a level for the group of a volume. The state, which has no name, and host paths are for the admins of /.
func requireFor(who rights.Set, level rights.Level, volume string) error {
	if volume == "" || snapshots.IsPathName(volume) {
		level, volume = rights.Admin, "/"
	}
	if err := who.Require(level, path.Dir(volume)); err != nil {
		return handler.Forbid(err)
	}
	return nil
}

// mayView reports whether a caller may know of a snapshot. That of a host path reveals no more than the definitions of its apps.
func mayView(who rights.Set, one *snapshots.Snapshot) bool {
	viewsApp := func(id string) bool { return path.IsAbs(id) && who.Level(path.Dir(id)) >= rights.Viewer }
	return requireFor(who, rights.Viewer, one.Volume) == nil || one.Path != "" && slices.ContainsFunc(one.Apps, viewsApp)
}

// absolute returns the full name of a volume. That of a host path is complete.
func absolute(name string) string {
	if snapshots.IsPathName(name) {
		return path.Clean(name)
	}
	return path.Clean("/" + name)
}

// visibleStatus returns what a caller may view.
func (s *Server) visibleStatus(r *http.Request) (*snapshots.Status, error) {
	if s.Snapshotter.Name == "" {
		return nil, web.Refuse(http.StatusNotImplemented, "this master takes no snapshots")
	}
	answer, err := handler.AskWhenLoaded(r.Context(), s.Messenger, s.Snapshotter, &snapshots.GetStatus{})
	all, _ := answer.(*snapshots.Status)
	if err != nil || all == nil || all.Error != "" {
		return nil, web.Unavailable(cmp.Or(all.GetError(), "the master's snapshotter doesn't respond"))
	}
	who, visible := access.Rights(r), &snapshots.Status{Listed: all.Listed, Checked: all.Checked, Problem: all.Problem, Damaged: all.Damaged}
	if visible.Declined = all.Declined; all.Settings != nil {
		visible.Settings = proto.CloneOf(all.Settings)
		if visible.Settings.Secret = ""; requireFor(who, rights.Admin, "") != nil {
			visible.Settings.SkippedPaths, visible.Settings.LivePaths = nil, nil
			if visible.Settings.Repository = ""; all.Problem != "" {
				visible.Problem = "ask an admin of the cluster"
			}
		}
	}
	visible.Restores = s.visibleRestores(who, all.Restores)
	for _, one := range all.Snapshots {
		if mayView(who, one) {
			visible.Snapshots = append(visible.Snapshots, one)
		}
	}
	return visible, nil
}

// findSnapshot returns a snapshot for whose group the caller has a level, and the status that contains it.
func (s *Server) findSnapshot(r *http.Request, id string, level rights.Level) (*snapshots.Snapshot, *snapshots.Status, error) {
	status, err := s.visibleStatus(r)
	if err != nil {
		return nil, nil, err
	}
	if one := ordered.First(status.Snapshots, func(one *snapshots.Snapshot) bool { return one.Id == id }); one != nil {
		return one, status, requireFor(access.Rights(r), level, one.Volume)
	}
	return nil, nil, web.Refuse(http.StatusNotFound, fmt.Sprintf("there is no snapshot %.80q; see `troupe snapshot list`", id))
}

// ServeUser handles snapshots.Path.
func (s *Server) ServeUser(w http.ResponseWriter, r *http.Request) error {
	action, who := handler.NameBelow(r, snapshots.Path), access.Rights(r)
	if r.Method != http.MethodPost && action != "" {
		if action != "plan" {
			return web.Refuse(http.StatusMethodNotAllowed, "expected POST, or GET /snapshots/plan")
		}
		plan, err := s.planRestore(r, web.Query(r).Get("id"))
		if err == nil {
			web.Value(w, http.StatusOK, plan)
		}
		return err
	}
	if r.Method != http.MethodPost {
		status, err := s.visibleStatus(r)
		if err != nil {
			return err
		}
		if web.Query(r).Get("latest") == "true" { // The report omits deleted volumes, and the snapshots of other clusters.
			status.Snapshots = slices.DeleteFunc(slices.Clone(s.report.Load().GetLatest()), func(one *snapshots.Snapshot) bool {
				return !mayView(who, one)
			})
		}
		if web.Query(r).Get("sizes") == "true" {
			status.Sizes = s.volumeSizes(r.Context(), who)
		}
		handler.SendMessage(w, r, status)
		return nil
	}
	request := map[string]proto.Message{
		"setup": &snapshots.Setup{}, "create": &snapshots.CreateSnapshots{}, "restore": &snapshots.RestoreSnapshot{}, "delete": &snapshots.DeleteSnapshot{},
		"check": &snapshots.CheckRepository{}, "prune": &snapshots.PruneRepository{}, "accept": &snapshots.AcceptVolume{},
		"decline": &snapshots.Decline{}, "replace": &snapshots.ReplaceVolumes{},
	}[action]
	if request == nil || s.Snapshotter.Name == "" {
		return web.Refuse(http.StatusNotFound, "expected /snapshots/create, /restore, /replace, /delete, /check, /prune, /accept, /setup or /decline")
	}
	err := handler.ReadMessage(w, r, request)
	if err != nil {
		return err
	}
	work := func() *snapshots.Outcome { return s.askSnapshotter(r.Context(), request) }
	switch request := request.(type) {
	case *snapshots.Setup:
		if err = requireFor(who, rights.Admin, ""); err == nil {
			err, work = s.checkSetup(r, request), func() *snapshots.Outcome { return s.setUp(r, request) }
		}
	case *snapshots.CreateSnapshots:
		if request.Volume != "" {
			request.Volume = absolute(request.Volume)
		}
		if err = requireFor(who, rights.Deployer, request.Volume); err == nil {
			request.Survey, request.Expire = s.survey(r.Context(), false), request.Expire && request.Volume == ""
		}
	case *snapshots.RestoreSnapshot:
		err = s.findDestination(r, request)
		work = func() *snapshots.Outcome {
			outcome := s.askSnapshotter(r.Context(), request)
			if r.Context().Err() != nil {
				s.Messenger.Send(s.Snapshotter, &snapshots.CancelRestore{PersistenceId: request.PersistenceId})
			}
			return outcome
		}
	case *snapshots.ReplaceVolumes:
		var restore *snapshots.VolumeRestore
		restore, err = s.beginRestore(r, request)
		work = func() *snapshots.Outcome { return s.askSnapshotter(s.term, restore) }
	case *snapshots.PruneRepository:
		if err = requireFor(who, rights.Admin, ""); err == nil {
			request.Survey = s.survey(r.Context(), false)
		}
	case *snapshots.Decline:
		if err = requireFor(who, rights.Admin, ""); err == nil {
			err = s.requireUpgrade(r.Context(), version.DeclinedSnapshots)
		}
	case *snapshots.AcceptVolume:
		request.Volume = absolute(request.Volume)
		err = requireFor(who, rights.Deployer, request.Volume)
	case *snapshots.DeleteSnapshot:
		_, _, err = s.findSnapshot(r, request.Id, rights.Admin)
	default:
		err = requireFor(who, rights.Admin, "")
	}
	if err != nil {
		return err
	}
	return sendOutcome(w, r, work)
}

// findDestination completes the agent of a restore. The name of the volume comes from that agent, not from the caller.
func (s *Server) findDestination(r *http.Request, request *snapshots.RestoreSnapshot) error {
	switch one, _, err := s.findSnapshot(r, request.Id, rights.Deployer); {
	case err != nil:
		return err
	case one.Path != "":
		return s.findFolder(one, request)
	case request.Folder != "":
		return fmt.Errorf("%s is not a snapshot of a host path; `troupe volume restore` restores volumes", one.Id)
	}
	for _, a := range s.View.Agents(nil) {
		if a.ID() != request.Agent.GetId() {
			continue
		}
		if label, found := volumeLabels(a.Total)[request.PersistenceId]; found {
			request.Agent = &snapshots.Agent{Id: a.ID(), Host: a.Fact.Agent.GetHostname()}
			return requireFor(access.Rights(r), rights.Deployer, label.Name)
		}
	}
	return web.Refuse(http.StatusNotFound, "the agent has no named volume with this persistence ID")
}

func (s *Server) askSnapshotter(ctx context.Context, request proto.Message) *snapshots.Outcome {
	answer, _ := handler.AskWhenLoaded(ctx, s.Messenger, s.Snapshotter, request)
	if outcome, ok := answer.(*snapshots.Outcome); ok {
		return outcome
	}
	return &snapshots.Outcome{Status: http.StatusServiceUnavailable, Error: "the master has lost its leadership, or its snapshotter has restarted; repeat the command"}
}

// keepAliveInterval is the time between two spaces in a response that isn't complete yet.
const keepAliveInterval = 5 * time.Second

// sendOutcome keeps the connection busy while the work lasts. After that has begun, only the body can contain a failure.
func sendOutcome(w http.ResponseWriter, r *http.Request, work func() *snapshots.Outcome) error {
	web.Long(w, r)
	done := make(chan *snapshots.Outcome, 1)
	go func() { done <- work() }()
	ticker := time.NewTicker(keepAliveInterval)
	defer ticker.Stop()
	w.Header().Set("Content-Type", "application/json")
	control := http.NewResponseController(w)
	for begun := false; ; begun = true {
		// If the client has disconnected, the request's context ends.
		_ = control.SetWriteDeadline(time.Now().Add(keepAliveInterval + web.WriteTimeout))
		select {
		case <-ticker.C:
			_, _ = w.Write([]byte(" "))
			_ = control.Flush()
		case outcome := <-done:
			if outcome.Status != 0 && !begun && len(outcome.Snapshots) == 0 {
				return web.Refuse(int(outcome.Status), outcome.Error)
			}
			who, visible := access.Rights(r), proto.CloneOf(outcome)
			visible.UnusedSecret = ""
			visible.Snapshots = slices.DeleteFunc(visible.Snapshots, func(one *snapshots.Snapshot) bool { return !mayView(who, one) })
			visible.Failures = slices.DeleteFunc(visible.Failures, func(one *snapshots.Failure) bool {
				// The apps of the requested volume write to such a path, so hiding its failure would report a success.
				return !snapshots.IsPathName(one.Volume) && requireFor(who, rights.Viewer, one.Volume) != nil
			})
			_, _ = w.Write(codec.AppendJSON(nil, visible))
			return nil
		}
	}
}
