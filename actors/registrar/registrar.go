// Package registrar contains the actor that manages the durable state of the master: admitted, unreachable and gone
// agents, subscribed frameworks, and settings of operators.
//
// Guarantees:
//   - The response to an operation is sent after its change is durable, in the order of the operations.
//   - A response with an error means that nothing of the operation was stored.
//   - Operations that arrive during a write are combined in the next one. A slow disk therefore increases latency, but
//     doesn't limit throughput.
//
// The registry consists of small entries (registrar.go). An operation reads and writes some of them (operation.go), so a
// change of one agent is a small write, regardless of the size of the cluster.
//
// After a failed or timed-out write, the content of the store is unknown. The registrar then rejects all operations
// with the same error until it is recovered again. It also sends the error to the master in another RegistryRecovered.
// The master exits, and a standby takes over.
package registrar

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

// Defaults of the master flags registry_fetch_timeout and registry_store_timeout.
const (
	DefaultFetchTimeout = time.Minute
	DefaultStoreTimeout = 20 * time.Second
)

// Registrar is the actor's state.
type Registrar struct {
	store                      actors.PID
	fetchTimeout, storeTimeout time.Duration

	// master has requested the last successful recovery.
	master actors.PID
	// entries is a copy of the durable state in the store.
	entries map[string][]byte
	// failure is the error returned for all operations; empty if there is none.
	failure string

	recovering *recovery
	writing    *write
	waiting    []operation

	correlations uint64
}

// recovery is a pending RecoverRegistry.
type recovery struct {
	asker       actors.PID
	request     *local.RecoverRegistry
	correlation uint64
	timer       actors.Timer
}

// operation is an ApplyRegistryOperation that waits for a write.
type operation struct {
	asker   actors.PID
	request *local.ApplyRegistryOperation
}

// New returns a registrar. Unset timeouts get their default values.
func New(config *local.RegistrarConfig) *Registrar {
	r := &Registrar{
		store:        actors.MustParsePID("registrar", config.StorePid),
		fetchTimeout: time.Duration(config.FetchTimeoutNanos),
		storeTimeout: time.Duration(config.StoreTimeoutNanos),
		failure:      "the registry has not been recovered yet",
	}
	if r.fetchTimeout <= 0 {
		r.fetchTimeout = DefaultFetchTimeout
	}
	if r.storeTimeout <= 0 {
		r.storeTimeout = DefaultStoreTimeout
	}
	return r
}

// Receive implements actors.Actor.
func (r *Registrar) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.RecoverRegistry:
		r.recoverRegistry(ctx, msg)
	case *local.EntriesFetched:
		r.entriesFetched(ctx, msg)
	case *local.ApplyRegistryOperation:
		r.applyRegistryOperation(ctx, msg)
	case *local.EntriesStored:
		r.entriesStored(ctx, msg)
	case *local.CopyRegistry:
		r.copyRegistry(ctx)
	case *local.ListSecrets:
		r.listSecrets(ctx)
	case *local.ShowRegistry:
		r.showRegistry(ctx)
	case *local.ListServices:
		r.listServices(ctx)
	case *local.ListGrantees:
		r.listGrantees(ctx)
	case *local.ListAlertEntries:
		r.listAlertEntries(ctx)
	case *local.GetSnapshotRecord:
		r.getSnapshotRecord(ctx)
	case *local.RegistryTimeoutDue:
		r.registryTimeoutDue(ctx, msg)
	}
}

// readRefusal returns why an actor can't load its entries now; empty if it can. A restarted actor must wait for the writes of its
// previous life. Otherwise it would load outdated entries, and take the response to an old write for that to a new one.
func (r *Registrar) readRefusal(reader actors.PID) string {
	pending := r.waiting
	if r.writing != nil {
		if written, ok := r.writing.waiting.(*batch); ok {
			pending = slices.Concat(pending, written.operations)
		}
	}
	if slices.ContainsFunc(pending, func(o operation) bool { return o.asker == reader }) {
		return "an earlier write is pending"
	}
	return r.failure
}

func (r *Registrar) nextCorrelation() uint64 {
	r.correlations++
	return r.correlations
}

// registryTimeoutDue fails requests that have waited too long. The write may still succeed. The next recovery will then
// find it in the store, which is harmless because the request returned an error.
func (r *Registrar) registryTimeoutDue(ctx actors.Context, msg *local.RegistryTimeoutDue) {
	switch {
	case r.recovering != nil && r.recovering.correlation == msg.Correlation:
		r.failRecovery(ctx, "fetching the registry took longer than "+r.fetchTimeout.String())
	case r.writing != nil && r.writing.correlation == msg.Correlation:
		r.storeFailed(ctx, "storing the registry took longer than "+r.storeTimeout.String())
	}
}

// Keys of the registry's entries. All keys of a type have the same prefix. Roles can contain slashes, so only the first
// slash is a separator.
const (
	prefixAgent       = "agent/"       // <agent id>: local.RegisteredAgent
	prefixUnreachable = "unreachable/" // <agent id>: local.UnreachableAgent
	prefixGone        = "gone/"        // <agent id>: local.GoneAgent
	prefixFramework   = "framework/"   // <framework id>: local.RegisteredFramework
	prefixWeight      = "weight/"      // <role>: mesos.v1.WeightInfo
	prefixQuota       = "quota/"       // <role>: mesos.v1.quota.QuotaConfig
	keyMaintenance    = "maintenance"  // local.SetMaintenance
	keyMaster         = "master"       // mesos.v1.MasterInfo of the last leader, and local.KnownServices
	keyFormat         = "format"       // see format
)

// format must be increased if older versions could misinterpret the new format.
const format = "1"

// unfinishedRestore replaces the format while a registry is being restored, so that an incomplete registry isn't used.
const unfinishedRestore = "unfinished restore"

// copyRegistry returns the durable state. Pending changes are excluded completely, since they are applied together when
// the write is finished.
func (r *Registrar) copyRegistry(ctx actors.Context) {
	if r.failure != "" {
		ctx.Reply(&local.RegistryCopied{Error: r.failure})
		return
	}
	ctx.Reply(&local.RegistryCopied{Entries: local.SortedEntries(r.entries)})
}

// showRegistry returns the durable state in readable form.
func (r *Registrar) showRegistry(ctx actors.Context) {
	shown := &local.RegistryShown{Error: r.failure}
	if r.failure == "" {
		var err error
		if shown.Registry, err = decodeRegistry(r.entries); err != nil {
			shown.Error = err.Error()
		}
	}
	ctx.Reply(shown)
}

func (r *Registrar) listServices(ctx actors.Context) {
	if r.failure != "" {
		ctx.Reply(&local.RegistryShown{Error: r.failure})
		return
	}
	ctx.Reply(&local.KnownServices{Services: knownServices(newOverlay(r.entries)).Services})
}

// Check returns an error if a registrar of this build can't recover these entries.
func Check(entries []*local.Entry) error {
	byKey := make(map[string][]byte, len(entries))
	for _, entry := range entries {
		byKey[entry.Key] = entry.Value
	}
	_, err := decodeRegistry(byKey)
	return err
}

// Entries converts a registry written by another program to entries of a registrar.
func Entries(registry *local.Registry) []*local.Entry {
	all := newOverlay(nil)
	all.put(keyFormat, []byte(format))
	for _, agent := range registry.Agents {
		all.putMessage(prefixAgent+agent.GetInfo().GetId().GetValue(), agent)
	}
	for _, agent := range registry.Unreachable {
		all.putMessage(prefixUnreachable+agent.GetId().GetValue(), agent)
	}
	for _, agent := range registry.Gone {
		all.putMessage(prefixGone+agent.GetId().GetValue(), agent)
	}
	for _, framework := range registry.Frameworks {
		all.putMessage(prefixFramework+framework.GetInfo().GetId().GetValue(), framework)
	}
	setWeights(all, &local.SetWeights{Weights: registry.Weights})
	setQuotas(all, &local.SetQuotas{Quotas: registry.Quotas})
	if len(registry.Schedules)+len(registry.Machines) > 0 {
		all.putMessage(keyMaintenance, &local.SetMaintenance{Schedules: registry.Schedules, Machines: registry.Machines})
	}
	return local.SortedEntries(all.changed)
}

// RestoreMarker returns the entry that must be stored before a restore and replaced after it. A registry with this
// entry is rejected.
func RestoreMarker() *local.Entry {
	return &local.Entry{Key: keyFormat, Value: []byte(unfinishedRestore)}
}
