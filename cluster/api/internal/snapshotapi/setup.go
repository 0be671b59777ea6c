package snapshotapi

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/api/internal/agentapi"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/version"
)

// checkSetup validates a request, and completes its settings.
func (s *Server) checkSetup(r *http.Request, request *snapshots.Setup) error {
	if request.Target.GetRepository() == "" || request.Target.GetPassword() == "" || request.Settings == nil {
		return errors.New("expected settings, and a target with a repository and a password")
	}
	status, err := s.visibleStatus(r)
	if err != nil {
		return err
	}
	if status.Settings.GetReadOnly() && !request.Settings.ReadOnly { // Another address can lead to the same repository.
		return web.Refuse(http.StatusConflict, "this cluster is a drill, which takes no snapshots; if the real cluster is lost, "+
			"repeat the restore with `troupe restore --kit=FILE --force`")
	}
	for _, at := range slices.Concat(request.Settings.SkippedPaths, request.Settings.LivePaths) {
		if !path.IsAbs(at) || at != path.Clean(at) {
			return fmt.Errorf("invalid host path %.200q: expected an absolute path such as /srv/media", at)
		}
	}
	defaults := snapshots.Defaults()
	proto.Merge(defaults, &snapshots.Policy{Schedule: request.Settings.Defaults.GetSchedule(), Keep: request.Settings.Defaults.GetKeep()})
	request.Settings.Defaults, request.Settings.Repository = defaults, snapshots.Redact(request.Target.Repository)
	if _, err := snapshots.ParseSchedule(defaults.Schedule, request.Settings.TimeZone, time.Now()); err != nil {
		return fmt.Errorf("invalid schedule: %w", err)
	}
	return nil
}

// setUp stores the settings after all agents have reached the same repository.
func (s *Server) setUp(r *http.Request, request *snapshots.Setup) *snapshots.Outcome {
	hosts, err := s.probeRepository(request.Target, request.Settings.ReadOnly)
	// Each setup has a new secret, so an interrupted one leaves the former target in use.
	request.Settings.Secret = snapshots.SecretPrefix + rand.Text()
	if err == nil {
		value, _ := proto.Marshal(request.Target) // It was decoded from JSON.
		_, err = s.Secrets.Set(r.Context(), nil, request.Settings.Secret, value, s.Principal(r))
	}
	if err != nil {
		return &snapshots.Outcome{Status: http.StatusConflict, Error: err.Error()}
	}
	outcome := proto.CloneOf(s.askSnapshotter(context.WithoutCancel(r.Context()), &snapshots.Configure{Settings: request.Settings}))
	s.Secrets.DeleteUnused(r.Context(), outcome.UnusedSecret)
	outcome.Hosts = hosts
	return outcome
}

// probeRepository writes to a target from one host, and reads the result from the others.
func (s *Server) probeRepository(target *snapshots.Target, readOnly bool) (hosts []string, err error) {
	agents := s.capableAgents()
	if len(agents) == 0 {
		return nil, errors.New("no upgraded agent is connected to run restic; see `troupe agents`")
	}
	probe := &snapshots.Snapshot{}
	run := func(kind snapshots.Job_Kind, agent *snapshots.Agent) error {
		job := &snapshots.Job{Id: rand.Text(), Kind: kind, Agent: agent, Snapshots: []*snapshots.Snapshot{probe}}
		if result := s.run(s.grant(job), job, target); result.Error != "" {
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

// requireUpgrade returns an error while a server lacks a feature.
func (s *Server) requireUpgrade(ctx context.Context, feature version.Feature) error {
	if s.Versions == nil {
		return nil
	}
	if err := feature.Check(s.Versions(ctx, "")); err != nil {
		return web.Refuse(http.StatusConflict, err.Error())
	}
	return nil
}
