package api

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/agentapi"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/version"
)

// requireFor checks a level for the group of a volume. The state, which has no name, is for the admins of /.
func requireFor(who rights.Set, level rights.Level, volume string) error {
	if volume == "" {
		level, volume = rights.Admin, "/"
	}
	if err := who.Require(level, path.Dir(volume)); err != nil {
		return handler.Forbid(err)
	}
	return nil
}

// snapshotStatus returns what a caller may view.
func (m *Master) snapshotStatus(r *http.Request) (*snapshots.Status, error) {
	if m.config.Snapshotter.Name == "" {
		return nil, web.Refuse(http.StatusNotImplemented, "this master takes no snapshots")
	}
	answer, err := handler.AskWhenLoaded(r.Context(), m.config.Messenger, m.config.Snapshotter, &snapshots.GetStatus{})
	all, _ := answer.(*snapshots.Status)
	if err != nil || all == nil || all.Error != "" {
		return nil, web.Unavailable(cmp.Or(all.GetError(), "the master's snapshotter doesn't respond"))
	}
	who, visible := access.Rights(r), &snapshots.Status{Listed: all.Listed, Checked: all.Checked, Problem: all.Problem, Damaged: all.Damaged}
	if all.Settings != nil {
		visible.Settings = proto.CloneOf(all.Settings)
		if visible.Settings.Secret = ""; requireFor(who, rights.Admin, "") != nil {
			if visible.Settings.Repository = ""; all.Problem != "" {
				visible.Problem = "ask an admin of the cluster"
			}
		}
	}
	for _, one := range all.Snapshots {
		if requireFor(who, rights.Viewer, one.Volume) == nil {
			visible.Snapshots = append(visible.Snapshots, one)
		}
	}
	return visible, nil
}

// findSnapshot returns a snapshot for whose group the caller has a level, and the status that contains it.
func (m *Master) findSnapshot(r *http.Request, id string, level rights.Level) (*snapshots.Snapshot, *snapshots.Status, error) {
	status, err := m.snapshotStatus(r)
	if err != nil {
		return nil, nil, err
	}
	if one := ordered.First(status.Snapshots, func(one *snapshots.Snapshot) bool { return one.Id == id }); one != nil {
		return one, status, requireFor(access.Rights(r), level, one.Volume)
	}
	return nil, nil, web.Refuse(http.StatusNotFound, fmt.Sprintf("there is no snapshot %.80q; see `troupe snapshot list`", id))
}

func (m *Master) serveSnapshots(w http.ResponseWriter, r *http.Request) error {
	action, who := handler.NameBelow(r, snapshots.Path), access.Rights(r)
	if r.Method != http.MethodPost && action != "" {
		if action != "plan" {
			return web.Refuse(http.StatusMethodNotAllowed, "expected POST, or GET /snapshots/plan")
		}
		return m.planRestore(w, r)
	}
	if r.Method != http.MethodPost {
		status, err := m.snapshotStatus(r)
		if err != nil {
			return err
		}
		if web.Query(r).Get("sizes") == "true" {
			status.Sizes = m.volumeSizes(r.Context(), who)
		}
		handler.SendMessage(w, r, status)
		return nil
	}
	request := map[string]proto.Message{
		"setup": &snapshots.Setup{}, "create": &snapshots.CreateSnapshots{}, "restore": &snapshots.RestoreSnapshot{}, "delete": &snapshots.DeleteSnapshot{},
		"check": &snapshots.CheckRepository{}, "prune": &snapshots.PruneRepository{}, "accept": &snapshots.AcceptVolume{},
	}[action]
	if request == nil || m.config.Snapshotter.Name == "" {
		return web.Refuse(http.StatusNotFound, "expected /snapshots/create, /restore, /delete, /check, /prune, /accept or /setup")
	}
	err := handler.ReadMessage(w, r, request)
	if err != nil {
		return err
	}
	work := func() *snapshots.Outcome { return m.askSnapshotter(r.Context(), request) }
	switch request := request.(type) {
	case *snapshots.Setup:
		if err = requireFor(who, rights.Admin, ""); err == nil {
			err, work = m.checkSetup(r, request), func() *snapshots.Outcome { return m.setUpSnapshots(r, request) }
		}
	case *snapshots.CreateSnapshots:
		if request.Volume != "" {
			request.Volume = path.Clean("/" + request.Volume)
		}
		if err = requireFor(who, rights.Deployer, request.Volume); err == nil {
			request.Survey, request.Expire = m.surveyVolumes(r.Context()), request.Expire && request.Volume == ""
		}
	case *snapshots.RestoreSnapshot:
		if _, _, err = m.findSnapshot(r, request.Id, rights.Deployer); err == nil {
			err = m.findDestination(who, request)
		}
		work = func() *snapshots.Outcome {
			outcome := m.askSnapshotter(r.Context(), request)
			if r.Context().Err() != nil {
				m.config.Messenger.Send(m.config.Snapshotter, &snapshots.CancelRestore{PersistenceId: request.PersistenceId})
			}
			return outcome
		}
	case *snapshots.PruneRepository:
		if err = requireFor(who, rights.Admin, ""); err == nil {
			request.Survey = m.surveyVolumes(r.Context())
		}
	case *snapshots.AcceptVolume:
		request.Volume = path.Clean("/" + request.Volume)
		err = requireFor(who, rights.Deployer, request.Volume)
	case *snapshots.DeleteSnapshot:
		_, _, err = m.findSnapshot(r, request.Id, rights.Admin)
	default:
		err = requireFor(who, rights.Admin, "")
	}
	if err != nil {
		return err
	}
	return sendOutcome(w, r, work)
}

// findDestination completes the agent of a restore. The name of the volume comes from that agent, not from the caller.
func (m *Master) findDestination(who rights.Set, request *snapshots.RestoreSnapshot) error {
	for _, a := range m.view.Agents(nil) {
		if a.ID() != request.Agent.GetId() {
			continue
		}
		if label, found := volumeLabels(a.Total)[request.PersistenceId]; found {
			request.Agent = &snapshots.Agent{Id: a.ID(), Host: a.Fact.Agent.GetHostname()}
			return requireFor(who, rights.Deployer, label.Name)
		}
	}
	return web.Refuse(http.StatusNotFound, "the agent has no named volume with this persistence ID")
}

func (m *Master) askSnapshotter(ctx context.Context, request proto.Message) *snapshots.Outcome {
	answer, _ := handler.AskWhenLoaded(ctx, m.config.Messenger, m.config.Snapshotter, request)
	if outcome, ok := answer.(*snapshots.Outcome); ok {
		return outcome
	}
	return &snapshots.Outcome{Status: http.StatusServiceUnavailable, Error: "the master has lost its leadership; repeat the command"}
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
			visible.Snapshots = slices.DeleteFunc(visible.Snapshots, func(one *snapshots.Snapshot) bool { return requireFor(who, rights.Viewer, one.Volume) != nil })
			visible.Failures = slices.DeleteFunc(visible.Failures, func(one *snapshots.Failure) bool { return requireFor(who, rights.Viewer, one.Volume) != nil })
			_, _ = w.Write(codec.AppendJSON(nil, visible))
			return nil
		}
	}
}

// checkSetup validates a request, and completes its settings.
func (m *Master) checkSetup(r *http.Request, request *snapshots.Setup) error {
	if request.Target.GetRepository() == "" || request.Target.GetPassword() == "" || request.Settings == nil {
		return errors.New("expected settings, and a target with a repository and a password")
	}
	status, err := m.snapshotStatus(r)
	if err != nil {
		return err
	}
	if status.Settings.GetReadOnly() && !request.Settings.ReadOnly { // Another address can lead to the same repository.
		return web.Refuse(http.StatusConflict, "this cluster is a drill, which takes no snapshots; if the real cluster is lost, "+
			"repeat `troupe restore --kit` with --force instead of --drill")
	}
	defaults := snapshots.Defaults()
	proto.Merge(defaults, &snapshots.Policy{Schedule: request.Settings.Defaults.GetSchedule(), Keep: request.Settings.Defaults.GetKeep()})
	request.Settings.Defaults, request.Settings.Repository = defaults, snapshots.Redact(request.Target.Repository)
	if _, err := snapshots.ParseSchedule(defaults.Schedule, request.Settings.TimeZone, time.Now()); err != nil {
		return fmt.Errorf("invalid schedule: %w", err)
	}
	if m.config.Versions != nil {
		return checkSnapshotsGate(m.config.Versions(r.Context(), ""))
	}
	return nil
}

// checkSnapshotsGate refuses a setup that an earlier version couldn't continue. The refusal is temporary if a server has never reported
// its version, as in the first seconds after a restore.
func checkSnapshotsGate(versions *local.ClusterVersions) error {
	for _, server := range versions.GetServers() {
		if server.Missing && server.Version == "" {
			return web.Unavailable(fmt.Sprintf("snapshots can't be set up until %s at %s has reported its version; see `troupe masters`", server.Name, server.Address))
		}
	}
	if err := version.Snapshots.Check(versions); err != nil {
		return web.Refuse(http.StatusConflict, err.Error())
	}
	return nil
}

// setUpSnapshots stores the settings after all agents have reached the same repository.
func (m *Master) setUpSnapshots(r *http.Request, request *snapshots.Setup) *snapshots.Outcome {
	hosts, err := m.probeRepository(request.Target, request.Settings.ReadOnly)
	// Each setup has a new secret, so an interrupted one leaves the former target in use.
	request.Settings.Secret = snapshots.SecretPrefix + rand.Text()
	if err == nil {
		value, _ := proto.Marshal(request.Target) // It was decoded from JSON.
		_, err = m.config.Secrets.Set(r.Context(), request.Settings.Secret, value, m.config.Principal(r))
	}
	if err != nil {
		return &snapshots.Outcome{Status: http.StatusConflict, Error: err.Error()}
	}
	outcome := proto.CloneOf(m.askSnapshotter(context.WithoutCancel(r.Context()), &snapshots.Configure{Settings: request.Settings}))
	m.secrets.DeleteUnused(r.Context(), outcome.UnusedSecret)
	outcome.Hosts = hosts
	return outcome
}

// probeRepository writes to a target from one host, and reads the result from the others.
func (m *Master) probeRepository(target *snapshots.Target, readOnly bool) (hosts []string, err error) {
	agents := m.snapshotAgents()
	if len(agents) == 0 {
		return nil, errors.New("no upgraded agent is connected to run restic; see `troupe agents`")
	}
	probe := &snapshots.Snapshot{}
	run := func(kind snapshots.Job_Kind, agent *snapshots.Agent) error {
		job := &snapshots.Job{Id: rand.Text(), Kind: kind, Agent: agent, Snapshots: []*snapshots.Snapshot{probe}}
		if result := m.snapshots.run(m.snapshots.grant(job), job, target); result.Error != "" {
			return errors.New(result.Error)
		}
		return nil
	}
	if !readOnly {
		probe.Key = rand.Text()
		if err := run(snapshots.Job_WRITE_PROBE, agents[0]); err != nil {
			return nil, fmt.Errorf("the target can't be written %w", err)
		}
	}
	var readers errgroup.Group
	readers.SetLimit(agentapi.Concurrency)
	for i, agent := range agents {
		if hosts = append(hosts, agent.Host); i > 0 || readOnly {
			readers.Go(func() error { return run(snapshots.Job_READ_PROBE, agent) })
		}
	}
	if err := readers.Wait(); err != nil {
		return nil, fmt.Errorf("all hosts must reach the same repository, but it can't be read %w", err)
	}
	return hosts, nil
}

// unprotectedTime is how long a master leads before it notes volumes without a backup.
const unprotectedTime = time.Hour

func (m *Master) snapshotTroubles() []*trouble.Trouble {
	report := m.snapshots.report.Load()
	if report == nil || report.Settings != nil || time.Since(m.snapshots.began) < unprotectedTime {
		return report.GetTroubles()
	}
	if _, haveVolumes := m.volumeManagers(); !haveVolumes {
		return nil
	}
	return []*trouble.Trouble{{
		Kind: "snapshots_missing", Next: "troupe snapshot setup --help",
		Text: "no snapshots of the named volumes are taken, so the loss of a disk loses their data",
	}}
}

func (m *Master) addSnapshotGauges(s metrics.Snapshot) {
	for _, one := range m.snapshots.report.Load().GetLatest() {
		prefix := "master/snapshots/" + url.PathEscape(cmp.Or(one.Volume, "state")) + "/"
		s[prefix+"age_secs"], s[prefix+"duration_secs"] = time.Since(time.Unix(one.Time, 0)).Seconds(), one.DurationSeconds
		s[prefix+"size_bytes"], s[prefix+"pause_secs"] = float64(one.Bytes), one.PauseSeconds
	}
}
