package node

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/cluster/api"
	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/version"
)

// The leading master collects the versions for the upgrade gate. Instances of frameworks send theirs with each
// registration, and the other masters are asked. The registry contains the last version of each, among the known
// services, so a host that is down counts with that version, also after a failover.

const (
	// masterService precedes the address in the name of a master among the services.
	masterService = "master "
	// versionTimeout is the time that a master has to report its version.
	versionTimeout = time.Second
)

// versions implements api.MasterConfig.Versions.
func (f *front) versions(ctx context.Context, framework string) *local.ClusterVersions {
	term := f.services.Load()
	if term == nil {
		return &local.ClusterVersions{}
	}
	if term.masters.Load() == nil { // Don't wait for the monitor's first check in this term.
		term.mu.Lock()
		defer term.mu.Unlock()
		if term.masters.Load() == nil && f.readServices(ctx, term) {
			f.askMasters(ctx, term)
		}
	}
	return term.versions(framework)
}

// askMasters updates the versions of the masters.
func (f *front) askMasters(ctx context.Context, term *termServices) {
	shown, err := f.masters(ctx)
	if err != nil || len(shown.Members) == 0 {
		return
	}
	masters := askVersions(ctx, f.toAgents, shown.Members)
	// ZooKeeper lists only the running masters, so the others count until they have been missing for upgradeWait.
	_, incomplete := f.agreement.(*Election)
	term.Update(func(known *trouble.Services) {
		now := time.Now()
		for _, master := range masters {
			if len(masters) > 1 { // A single master has no successor that would need its version.
				known.Seen(masterService+master.Address, now.Add(expectedReturn))
			}
			if !master.Missing {
				known.SetVersion(masterService+master.Address, master.Version)
			}
		}
		for _, one := range known.All(now) {
			address, isMaster := strings.CutPrefix(one.Name, masterService)
			switch i := slices.IndexFunc(masters, func(m *local.ServerVersion) bool { return m.Address == address }); {
			case !isMaster:
			case i >= 0:
				masters[i].Version = one.Version
			case incomplete:
				masters = append(masters, &local.ServerVersion{Name: masterName, Address: address, Version: one.Version, Missing: true})
			default:
				known.Stopped(one.Name)
			}
		}
	})
	term.masters.Store(&masters)
}

// askVersions returns the versions of the members. It omits a new member that hasn't started yet: it can't lead, and would
// close the gate for some seconds after each `troupe join`.
func askVersions(ctx context.Context, to api.ToAgents, members []*local.QuorumMember) []*local.ServerVersion {
	masters := make([]*local.ServerVersion, len(members))
	var asking sync.WaitGroup
	for i, member := range members {
		asking.Go(func() {
			reported, missing := version.Reported(), false
			if !member.Leading {
				reported, missing = askVersion(ctx, to, member.Address)
			}
			if !missing || !member.Joining {
				masters[i] = &local.ServerVersion{Name: masterName, Address: member.Address, Version: reported, Missing: missing}
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(masters, func(master *local.ServerVersion) bool { return master == nil })
}

// askVersion returns the version that a node reports.
func askVersion(ctx context.Context, to api.ToAgents, address string) (reported string, missing bool) {
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	node := rest.Client{HTTP: to.Client, URL: to.Scheme + "://" + address, Header: http.Header{version.Header: {version.Reported()}}}
	header, err := node.Call(ctx, http.MethodGet, "/health", nil, nil)
	return header.Get(version.Header), err != nil
}

// versions returns those of the masters, and of the instances of Marathon, Chronos and the given framework. Instances of
// users' frameworks don't count, because they have no part in Troupe's features.
func (t *termServices) versions(framework string) *local.ClusterVersions {
	versions := &local.ClusterVersions{}
	masters := t.masters.Load()
	if masters == nil {
		return versions
	}
	versions.Servers = slices.Clone(*masters)
	for _, one := range t.All() {
		instance, isInstance := strings.CutPrefix(one.Name, operator.InstanceService)
		at := strings.LastIndexByte(instance, ' ')
		if isInstance && at >= 0 && !isLongMissing(one) && (instance[:at] == framework || t.kindOf(instance[:at]) != "") {
			versions.Servers = append(versions.Servers, &local.ServerVersion{
				Name: instance[:at], Address: instance[at+1:], Version: one.Version, Missing: !one.Since.IsZero()})
		}
	}
	return versions
}

// unfinishedUpgrade reports running servers that are older than this master. Other finders report missing ones.
func unfinishedUpgrade(versions *local.ClusterVersions) []*trouble.Trouble {
	running := &local.ClusterVersions{Servers: slices.DeleteFunc(versions.Servers, (*local.ServerVersion).GetMissing)}
	outdated := version.Outdated(running, version.Level(version.Reported()))
	if outdated == "" {
		return nil
	}
	first := slices.MinFunc(running.Servers, func(a, b *local.ServerVersion) int {
		return cmp.Or(version.Level(a.Version)-version.Level(b.Version), strings.Compare(a.Address, b.Address))
	})
	host, _, _ := net.SplitHostPort(first.Address)
	return []*trouble.Trouble{{
		Kind: "upgrade_unfinished", Next: text.ShellLine("ssh", host, "troupe", "version"),
		Text: "new features are refused until these are upgraded: " + outdated,
	}}
}

// tooOldPeers contains the last node that the transport has refused because of its version.
type tooOldPeers struct{ last atomic.Pointer[tooOldPeer] }

type tooOldPeer struct {
	address string
	cause   error
	at      time.Time
}

func (r *tooOldPeers) add(peer transport.Peer, cause *version.TooOldError) {
	r.last.Store(&tooOldPeer{peer.Address, cause, time.Now()})
}

func (r *tooOldPeers) find(context.Context) []*trouble.Trouble {
	if last := r.last.Load(); last != nil && time.Since(last.at) <= rejectionLifetime {
		return []*trouble.Trouble{versionRefused(last.address, last.cause)}
	}
	return nil
}

// tooOldInstances reports the running instances of frameworks that the master refuses.
func tooOldInstances(all []trouble.Missing) (found []*trouble.Trouble) {
	for _, one := range all {
		if name := parseServiceName(one.Name); name.isInstance && one.Since.IsZero() {
			if err := version.CheckFloor(name.service+" at "+name.address, one.Version); err != nil {
				found = append(found, versionRefused(name.address, err))
			}
		}
	}
	return found
}

func versionRefused(address string, cause error) *trouble.Trouble {
	host, _, _ := net.SplitHostPort(address)
	return &trouble.Trouble{
		Kind: "version_refused", Reason: address, Text: cause.Error(), Next: text.ShellLine("ssh", host, "troupe", "version"),
	}
}

// upgradeTime is how long an unfinished upgrade is only a notice.
const upgradeTime = time.Hour

// outdatedLeader returns the problem of an agent whose leading master has an earlier version. page is the master's URL, and lasted is
// the time since the agent has noticed this.
func outdatedLeader(page, reported string, lasted time.Duration) *trouble.Trouble {
	host := page
	if at, err := url.Parse(page); err == nil {
		host = at.Hostname()
	}
	number, _, _ := strings.Cut(reported, "+")
	one := &trouble.Trouble{
		Kind: "leader_outdated", Reason: host, Next: text.ShellLine("ssh", host, "troupe", "version"),
		Text: "the leading master " + host + " still has version " + text.FirstLine(number) + "; upgrade its host",
	}
	if lasted >= upgradeTime {
		one.Severity = trouble.Severity_WARNING
	}
	return one
}
