package master

import (
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

// A framework that gets no host for its volumes declines all offers, and keeps asking for the host. The master shows operators the
// problem in its own response, so the framework needn't report it. The problem ends when the framework stops asking.

const (
	// volumeWaitSweep is several times the interval between the requests of framework.VolumeLocator.
	volumeWaitSweep = 10 * time.Second
	maxVolumeWaits  = 10
)

// volumeWaits contains the requests of a framework that have not resulted in a host.
type volumeWaits struct {
	awaited []*local.AwaitedVolume // published; replaced, never modified
	// requests has a key for each element of awaited: the names of the volumes in the request. renewed contains the keys of the requests
	// that the framework has repeated since the last sweep.
	requests, renewed []string
	sweep             actors.Timer
}

// noteVolumeWait records whether a request for the host of a task's volumes has found one. It ignores Marathon and the requests for
// jobs, because their frameworks report such problems themselves.
func (m *Master) noteVolumeWait(ctx actors.Context, f *framework, request *wire.SyncVolumes, response *wire.VolumesSynced) {
	if request.Managed != nil || len(request.Claims) == 0 || len(request.Claims[0].Jobs) > 0 {
		return
	}
	var names []string
	for _, claim := range absoluteClaims(f, request) {
		names = append(names, claim.Name)
	}
	w, key := &f.volumeWaits, shortened(strings.Join(names, " "), longestText)
	awaited, at := awaitedIn(response, names), slices.Index(w.requests, key)
	switch {
	case awaited == nil && at >= 0:
		w.remove(at)
		m.changedFramework(f)
		return
	case awaited == nil, at < 0 && len(w.requests) == maxVolumeWaits:
		return
	case at < 0:
		awaited.Since = seconds(ctx.Now())
		w.awaited, w.requests = append(slices.Clip(w.awaited), awaited), append(w.requests, key)
		m.changedFramework(f)
	case w.awaited[at].Problem != awaited.Problem:
		awaited.Since = w.awaited[at].Since
		w.awaited = slices.Clone(w.awaited) // The view shares the former list.
		w.awaited[at] = awaited
		m.changedFramework(f)
	}
	if !slices.Contains(w.renewed, key) {
		w.renewed = append(w.renewed, key)
	}
	if w.sweep == 0 {
		w.sweep = ctx.After(volumeWaitSweep, &local.AwaitedVolumesDue{FrameworkId: f.id})
	}
}

// awaitedIn returns why a response has no host for all volumes; nil if it has one.
func awaitedIn(response *wire.VolumesSynced, names []string) *local.AwaitedVolume {
	awaited := func(name, problem string) *local.AwaitedVolume {
		return &local.AwaitedVolume{Name: name, Problem: shortened(problem, longestText)}
	}
	if slices.ContainsFunc(names, func(name string) bool { return namedvolume.CheckName(name) != nil }) {
		return awaited("", "it asks for a volume with an invalid name") // The name must not become part of a command for operators.
	}
	if response.Error != "" {
		return awaited(names[0], response.Error)
	}
	for _, location := range response.Locations {
		switch other := response.Locations[0]; {
		case location.Problem != "":
			return awaited(location.Name, location.Problem)
		case location.AgentId != other.AgentId:
			return awaited(location.Name, "volume "+location.Name+" is on "+location.Host+", but volume "+other.Name+" is on "+other.Host+", so no task can mount both")
		}
	}
	return nil
}

func (w *volumeWaits) remove(at int) {
	w.renewed = slices.DeleteFunc(w.renewed, func(key string) bool { return key == w.requests[at] })
	w.awaited, w.requests = slices.Delete(slices.Clone(w.awaited), at, at+1), slices.Delete(w.requests, at, at+1)
}

func (m *Master) awaitedVolumesDue(ctx actors.Context, msg *local.AwaitedVolumesDue) {
	f := m.frameworks.Get(msg.GetFrameworkId())
	if f == nil {
		return
	}
	w, before := &f.volumeWaits, len(f.volumeWaits.requests)
	for at := before - 1; at >= 0; at-- {
		if !slices.Contains(w.renewed, w.requests[at]) {
			w.remove(at)
		}
	}
	if w.renewed, w.sweep = nil, 0; len(w.requests) > 0 {
		w.sweep = ctx.After(volumeWaitSweep, &local.AwaitedVolumesDue{FrameworkId: f.id})
	}
	if len(w.requests) < before {
		m.changedFramework(f)
	}
}
