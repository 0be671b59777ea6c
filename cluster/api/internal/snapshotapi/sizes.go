package snapshotapi

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// Agents measure their volumes only while a client asks, because they have to read all directories.

const (
	// sizesPatience is how long a request waits for new sizes. It then gets the previous ones.
	sizesPatience = time.Second
	// An agent measures at most every minSizesAge, and for one part of the time in sizesShare, unless a volume has no size yet.
	minSizesAge = 5 * time.Second
	sizesShare  = 100
)

// measurement contains the sizes of the volumes on one agent. Server.measuring protects its fields.
type measurement struct {
	sizes map[string]int64 // by persistence ID
	// done is closed when the last job has ended, and ended is zero until then.
	done     chan struct{}
	ended    time.Time
	duration time.Duration
}

func (last *measurement) hasExpired(wanted []string) bool {
	pause := last.duration * sizesShare
	if slices.ContainsFunc(wanted, func(id string) bool { _, isKnown := last.sizes[id]; return !isKnown }) {
		pause = last.duration
	}
	return !last.ended.IsZero() && time.Since(last.ended) >= max(pause, minSizesAge)
}

// volumeSizes returns the sizes of the volumes on connected agents that a caller may view.
func (s *Server) volumeSizes(ctx context.Context, who rights.Set) (visible []*snapshots.VolumeSize) {
	ctx, cancel := context.WithTimeout(ctx, sizesPatience)
	defer cancel()
	wanted := map[string][]string{} // persistence IDs by agent
	for _, a := range s.View.Agents(nil) {
		for id, label := range volumeLabels(a.Total) {
			if requireFor(who, rights.Viewer, label.Name) == nil {
				wanted[a.ID()] = append(wanted[a.ID()], id)
			}
		}
	}
	agents := s.capableAgents()
	var running []<-chan struct{}
	for _, agent := range agents {
		if wanted[agent.Id] != nil {
			running = append(running, s.measure(agent, wanted[agent.Id]))
		}
	}
	for _, done := range running {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
	s.measuring.Lock()
	defer s.measuring.Unlock()
	for _, agent := range agents {
		for _, id := range wanted[agent.Id] {
			if bytes, isKnown := s.measurements[agent.Id].sizes[id]; isKnown {
				visible = append(visible, &snapshots.VolumeSize{AgentId: agent.Id, PersistenceId: id, Bytes: bytes})
			}
		}
	}
	return visible
}

// measure starts a job on an agent whose sizes have expired. It returns a channel that is closed when none is running.
func (s *Server) measure(agent *snapshots.Agent, wanted []string) <-chan struct{} {
	s.measuring.Lock()
	defer s.measuring.Unlock()
	last := s.measurements[agent.Id]
	if last == nil {
		last = &measurement{}
		s.measurements[agent.Id] = last
	} else if !last.hasExpired(wanted) {
		return last.done
	}
	last.done, last.ended = make(chan struct{}), time.Time{}
	go func() {
		job, began := &snapshots.Job{Id: rand.Text(), Kind: snapshots.Job_MEASURE, Agent: agent}, time.Now()
		result := s.run(s.grant(job), job, nil)
		s.measuring.Lock()
		defer s.measuring.Unlock()
		last.sizes, last.ended, last.duration = map[string]int64{}, time.Now(), time.Since(began)
		for _, size := range result.Sizes {
			last.sizes[size.PersistenceId] = size.Bytes
		}
		close(last.done)
	}()
	return last.done
}
