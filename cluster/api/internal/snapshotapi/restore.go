package snapshotapi

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/version"
)

// This file restores volumes without a client. A request only adds the new generations, with its own permissions, and stores the restore in
// the snapshotter. A worker then fills the generations and commits them. After a failover, it begins again with new generations, because an
// agent never overwrites the files that the former term may have written.

// restoreInterval is the pause between a worker's requests to Marathon.
const restoreInterval = 500 * time.Millisecond

// The reasons for which a worker stops without a failure.
var (
	errInterrupted = errors.New("the term has ended, or the snapshotter has restarted")
	errOvertaken   = errors.New("the restore was canceled, or another one has replaced it")
	errCommitted   = errors.New("the restore is already committed")
)

// restoreWorker is the state of a restore in this term.
type restoreWorker struct {
	// isFresh means that the generations were added in this term.
	isFresh bool
	// started stays set after the end, because the snapshotter may have sent the restore again meanwhile.
	started  atomic.Bool
	progress atomic.Pointer[string]
}

// beginRestore handles POST /snapshots/replace.
func (s *Server) beginRestore(r *http.Request, request *snapshots.ReplaceVolumes) (*snapshots.VolumeRestore, error) {
	chosen, err := s.chooseSnapshots(r, request)
	if err == nil {
		err = s.requireUpgrade(r.Context(), version.VolumeRestores)
	}
	if err != nil {
		return nil, err
	}
	manager, existing, err := s.managerOf(r.Context(), chosen[0].Volume)
	if err != nil {
		return nil, web.Unavailable("the volumes are unknown: " + err.Error())
	}
	restore := &snapshots.VolumeRestore{Id: rand.Text(), Manager: manager}
	for _, one := range chosen {
		if err := requireFor(access.Rights(r), rights.Deployer, one.Volume); err != nil {
			return nil, err
		}
		volume := &snapshots.RestoredVolume{Name: one.Volume, Snapshot: one.Id, Host: request.Host}
		current := ordered.First(existing, func(v *marathon.VolumeStatus) bool { return v.Id == one.Volume })
		if current == nil || current.Lost && current.Size == 0 {
			volume.Size = one.Size
		}
		restore.Volumes = append(restore.Volumes, volume)
	}
	access.Note(r, restore.Names()...)
	asClient := func(ctx context.Context, name, method, path string, body any) ([]byte, error) {
		return s.Services.CallFor(r.WithContext(ctx), name, method, path, body)
	}
	if err := s.addGenerations(context.WithoutCancel(r.Context()), restore, asClient); err != nil {
		s.abandon(context.WithoutCancel(r.Context()), restore)
		return nil, web.Refuse(cmp.Or(rest.StatusOf(err), http.StatusServiceUnavailable), messageOf(err))
	}
	s.restores.Store(restore.Id, &restoreWorker{isFresh: true})
	return restore, nil
}

// chooseSnapshots returns the requested snapshot, followed by those of the volumes that return together with it.
func (s *Server) chooseSnapshots(r *http.Request, request *snapshots.ReplaceVolumes) ([]*snapshots.Snapshot, error) {
	plan, err := s.planRestore(r, request.Id)
	switch {
	case err != nil:
		return nil, err
	case request.Together && request.Alone:
		return nil, errors.New("expected either together or alone")
	case request.Alone || len(plan.Companions) == 0:
		return []*snapshots.Snapshot{plan.snapshot}, nil
	case len(plan.Missing) > 0:
		return nil, web.Refuse(http.StatusConflict, fmt.Sprintf("the apps of %s also use %s, without a snapshot of the same moment; "+
			"choose another snapshot, or restore this volume alone", plan.snapshot.Volume, strings.Join(plan.Missing, ", ")))
	case !request.Together:
		return nil, web.Refuse(http.StatusConflict, fmt.Sprintf("the apps of %s also use %s; restore them together, or this volume alone",
			plan.snapshot.Volume, strings.Join(plan.Companions, ", ")))
	}
	return append([]*snapshots.Snapshot{plan.snapshot}, plan.Found...), nil
}

// managerOf returns the Marathon that has a volume, or else the first one, with all its volumes.
func (s *Server) managerOf(ctx context.Context, volume string) (manager string, volumes []*marathon.VolumeStatus, err error) {
	managers, _ := s.volumeManagers()
	for _, name := range managers {
		found := &marathon.VolumesFound{}
		if err := s.Services.Ask(ctx, name, "/v2/volumes", found); err != nil {
			return "", nil, err
		}
		if slices.ContainsFunc(found.Volumes, func(v *marathon.VolumeStatus) bool { return v.Name == volume }) {
			return name, found.Volumes, nil
		}
	}
	return managers[0], nil, nil
}

// serviceCall is Directory.Call, or an equivalent with other permissions.
type serviceCall func(ctx context.Context, name, method, path string, body any) ([]byte, error)

// volume sends a request for a generation. action is the rest of its path.
func (call serviceCall) volume(ctx context.Context, manager, method, id, action string, body any) (*marathon.VolumeStatus, error) {
	answer, err := call(ctx, manager, method, "/v2/volumes"+(&url.URL{Path: id}).EscapedPath()+action, body)
	if err != nil {
		return nil, err
	}
	var found struct{ Volume json.RawMessage }
	if err := json.Unmarshal(answer, &found); err != nil {
		return nil, err
	}
	status := &marathon.VolumeStatus{}
	return status, protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(found.Volume, status)
}

// messageOf returns the message of Marathon's refusal, or else the error.
func messageOf(err error) string {
	var body struct{ Message string }
	if refusal := rest.Refusal(err); refusal != nil && json.Unmarshal(refusal.Body, &body) == nil && body.Message != "" {
		return body.Message
	}
	return strings.ToValidUTF8(err.Error(), "?")
}

func (s *Server) addGenerations(ctx context.Context, restore *snapshots.VolumeRestore, call serviceCall) error {
	for _, one := range restore.Volumes {
		settings := map[string]any{"size": one.Size, "host": one.Host}
		added, err := call.volume(ctx, restore.Manager, http.MethodPost, one.Name, "::restore?online=true", settings)
		if err != nil {
			return err
		}
		one.Generation = fmt.Sprintf("%s@%d", added.Name, added.Generation)
	}
	return nil
}

// abandon deletes the uncommitted generations of a restore. Those of volumes without a current generation stay, so that their apps don't
// start with empty ones. If a deletion fails, Marathon reports the generation as a problem.
func (s *Server) abandon(ctx context.Context, restore *snapshots.VolumeRestore) {
	call := serviceCall(s.Services.Call)
	for _, one := range restore.Volumes {
		if _, err := call.volume(ctx, restore.Manager, http.MethodGet, one.Name, "", nil); err != nil || one.Generation == "" {
			continue
		}
		if own, _ := call.volume(ctx, restore.Manager, http.MethodGet, one.Generation, "", nil); own.GetState() == "restoring" {
			_, _ = call.volume(ctx, restore.Manager, http.MethodDelete, one.Generation, "", nil)
		}
	}
}

// continueRestore starts the worker of an open restore, unless it has one.
func (s *Server) continueRestore(restore *snapshots.VolumeRestore) {
	known, _ := s.restores.LoadOrStore(restore.Id, &restoreWorker{})
	if w := known.(*restoreWorker); w.started.CompareAndSwap(false, true) {
		go (&restoreRun{s, w, proto.CloneOf(restore)}).run(s.term)
	}
}

// visibleRestores returns the restores of which a caller may view all volumes, with their progress.
func (s *Server) visibleRestores(who rights.Set, all []*snapshots.VolumeRestore) (visible []*snapshots.VolumeRestore) {
	for _, restore := range all {
		if slices.ContainsFunc(restore.Names(), func(name string) bool { return requireFor(who, rights.Viewer, name) != nil }) {
			continue
		}
		restore = proto.CloneOf(restore)
		if known, exists := s.restores.Load(restore.Id); exists && restore.Ended == 0 {
			restore.Progress = *cmp.Or(known.(*restoreWorker).progress.Load(), new(""))
		}
		visible = append(visible, restore)
	}
	return visible
}

// restoreRun takes the steps of a restore.
type restoreRun struct {
	server  *Server
	worker  *restoreWorker
	restore *snapshots.VolumeRestore
}

func (r *restoreRun) run(ctx context.Context) {
	err := r.complete(ctx)
	if errors.Is(err, errInterrupted) || ctx.Err() != nil {
		r.server.restores.Delete(r.restore.Id) // The next report of the snapshotter starts another worker.
		return
	}
	if err != nil && !errors.Is(err, errCommitted) {
		if _, later := r.awaitGenerations(ctx, false); !errors.Is(err, errOvertaken) && !errors.Is(later, errOvertaken) {
			r.restore.Error = messageOf(err)
		}
		r.server.abandon(ctx, r.restore)
	}
	r.restore.Ended = time.Now().Unix()
	if r.store(ctx) != nil {
		r.server.restores.Delete(r.restore.Id)
	}
}

func (r *restoreRun) store(ctx context.Context) error {
	if r.server.askSnapshotter(ctx, proto.CloneOf(r.restore)).Status != 0 {
		return errInterrupted
	}
	return nil
}

func (r *restoreRun) complete(ctx context.Context) error {
	generations, err := r.awaitGenerations(ctx, true)
	if err == nil && !r.worker.isFresh {
		generations, err = r.beginAgain(ctx)
	}
	if err != nil {
		return err
	}
	var ids []string
	for n, one := range r.restore.Volumes {
		if err := r.fill(ctx, one.Snapshot, generations[n]); err != nil {
			return err
		}
		ids = append(ids, one.Generation)
	}
	commit := "::commit?" + url.Values{"online": {"true"}, "with": {strings.Join(ids[1:], ",")}}.Encode()
	_, err = r.repeat(ctx, http.MethodPost, ids[0], commit, func(v *marathon.VolumeStatus) bool { return v.State != "restoring" })
	return err
}

func (r *restoreRun) beginAgain(ctx context.Context) ([]*marathon.VolumeStatus, error) {
	if err := r.server.addGenerations(ctx, r.restore, r.server.Services.Call); err != nil {
		return nil, err
	}
	if err := r.store(ctx); err != nil {
		return nil, err
	}
	return r.awaitGenerations(ctx, true)
}

// awaitGenerations returns the generations while they can be filled. With available, it waits until they exist on their agents.
func (r *restoreRun) awaitGenerations(ctx context.Context, available bool) (all []*marathon.VolumeStatus, err error) {
	isDone := func(v *marathon.VolumeStatus) bool { return !available || v.Available || v.State != "restoring" }
	for _, one := range r.restore.Volumes {
		switch found, err := r.repeat(ctx, http.MethodGet, one.Generation, "", isDone); {
		case rest.StatusOf(err) == http.StatusNotFound:
			return nil, errOvertaken
		case err != nil:
			return nil, err
		case found.Id == found.Name:
			return nil, errCommitted
		case found.State != "restoring":
			return nil, errOvertaken
		default:
			all = append(all, found)
		}
	}
	return all, nil
}

func (r *restoreRun) fill(ctx context.Context, snapshot string, to *marathon.VolumeStatus) error {
	r.worker.progress.Store(new("filling " + to.Id + " on " + to.Host))
	agent := &snapshots.Agent{Id: to.AgentId, Host: to.Host}
	request := &snapshots.RestoreSnapshot{Id: snapshot, Agent: agent, PersistenceId: to.PersistenceId}
	outcome := r.server.askSnapshotter(ctx, request)
	switch {
	case outcome.Status == http.StatusServiceUnavailable:
		return errInterrupted
	case outcome.Status != 0:
		return errors.New(outcome.Error)
	case len(outcome.Failures) > 0:
		return errors.New(outcome.Failures[0].Error)
	}
	return nil
}

// repeat sends a request until Marathon refuses it, or its response meets a condition. It outlasts a failover of Marathon.
func (r *restoreRun) repeat(ctx context.Context, method, id, action string,
	isDone func(*marathon.VolumeStatus) bool) (*marathon.VolumeStatus, error) {
	for {
		found, err := serviceCall(r.server.Services.Call).volume(ctx, r.restore.Manager, method, id, action, nil)
		switch status := rest.StatusOf(err); {
		case status >= http.StatusBadRequest && status < http.StatusInternalServerError, err == nil && isDone(found):
			return found, err
		case err != nil:
			r.worker.progress.Store(new("waiting for " + r.restore.Manager))
		default:
			r.worker.progress.Store(&found.Problem)
		}
		if !sleep.For(ctx, restoreInterval) {
			return nil, errInterrupted
		}
	}
}
