package registrar

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/sets"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// recoverRegistry reads all entries from the store. The request comes from a restarted master, so earlier requests are
// canceled.
func (r *Registrar) recoverRegistry(ctx actors.Context, msg *local.RecoverRegistry) {
	const restarted = "the registry is being recovered again"
	if r.recovering != nil {
		r.failRecovery(ctx, restarted)
	}
	if r.writing != nil {
		r.failWrite(ctx, restarted)
	}
	r.failure = restarted
	correlation := r.nextCorrelation()
	r.recovering = &recovery{
		asker: ctx.Sender(), request: msg, correlation: correlation,
		timer: ctx.After(r.fetchTimeout, &local.RegistryTimeoutDue{Correlation: correlation}),
	}
	ctx.Send(r.store, &local.FetchEntries{Correlation: correlation})
}

// entriesFetched loads the store's contents and adds the new master. The recovery is answered after this write, so a
// store that can't be written is detected before the master accepts any requests.
func (r *Registrar) entriesFetched(ctx actors.Context, msg *local.EntriesFetched) {
	if r.recovering == nil || r.recovering.correlation != msg.Correlation {
		return
	}
	if msg.Error != "" {
		r.failRecovery(ctx, msg.Error)
		return
	}
	entries := make(map[string][]byte, len(msg.Entries))
	for _, entry := range msg.Entries {
		entries[entry.Key] = entry.Value
	}
	registry, err := decodeRegistry(entries)
	if err != nil {
		r.failRecovery(ctx, err.Error())
		return
	}
	ctx.Cancel(r.recovering.timer)
	asker, request := r.recovering.asker, r.recovering.request
	r.master, r.recovering, r.failure, r.entries, r.waiting = asker, nil, "", entries, nil
	ctx.Log().Info().Int("agents", len(registry.Agents)).Int("unreachable", len(registry.Unreachable)).
		Int("frameworks", len(registry.Frameworks)).Msg("recovered the registry")

	changes := newOverlay(r.entries)
	changes.put(keyFormat, []byte(format))
	known := knownServices(changes)
	known.ClusterId = cmp.Or(known.ClusterId, request.MasterInfo.GetId())
	putLastMaster(changes, request.MasterInfo, known)
	r.startWrite(ctx, changes, &recovered{asker, registry, known.ClusterId})
}

// recovered is a loaded registry that waits until the new master is stored in it.
type recovered struct {
	asker     actors.PID
	registry  *local.Registry
	clusterID string
}

func (rec *recovered) answer(ctx actors.Context, failure string) {
	if failure != "" {
		ctx.Send(rec.asker, &local.RegistryRecovered{Error: failure})
		return
	}
	ctx.Send(rec.asker, &local.RegistryRecovered{Registry: rec.registry, ClusterId: rec.clusterID})
}

func (r *Registrar) failRecovery(ctx actors.Context, reason string) {
	ctx.Cancel(r.recovering.timer)
	ctx.Log().Error().Str("reason", reason).Msg("can't recover the registry")
	r.failure = reason
	ctx.Send(r.recovering.asker, &local.RegistryRecovered{Error: reason})
	r.recovering = nil
}

// decodeRegistry converts the entries to the format of the master, sorted by key.
func decodeRegistry(entries map[string][]byte) (*local.Registry, error) {
	have, ok := entries[keyFormat]
	if string(have) == unfinishedRestore {
		return nil, errors.New("a restore of the registry was interrupted: run troupe restore again, with --force")
	}
	if ok && string(have) != format {
		return nil, fmt.Errorf("the registry has format %q, but this version supports format %q: run the version that wrote it, or a newer one",
			have, format)
	}
	registry := &local.Registry{}
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		if err := decodeEntry(registry, key, entries[key]); err != nil {
			return nil, fmt.Errorf("registry entry %q %w", key, err)
		}
	}
	return registry, nil
}

func decodeEntry(registry *local.Registry, key string, value []byte) error {
	if key == snapshots.RegistryKey {
		return decode(value, &snapshots.Record{})
	}
	if strings.HasPrefix(key, prefixReference) {
		return decodeInto(&registry.References, &references.Stored{}, value)
	}
	if strings.HasPrefix(key, prefixStopGrant) {
		return decodeInto(&registry.StopGrants, &sets.Grant{}, value)
	}
	prefix, _, _ := strings.Cut(key, "/")
	switch prefix + "/" {
	case prefixGrantee:
		return decode(value, &local.Grantee{})
	case prefixJoinedHost:
		return decode(value, &local.JoinedHost{})
	case prefixAlert:
		return decode(value, &alerts.Record{})
	case prefixAgent:
		return decodeInto(&registry.Agents, &local.RegisteredAgent{}, value)
	case prefixUnreachable:
		return decodeInto(&registry.Unreachable, &local.UnreachableAgent{}, value)
	case prefixGone:
		return decodeInto(&registry.Gone, &local.GoneAgent{}, value)
	case prefixFramework:
		return decodeInto(&registry.Frameworks, &local.RegisteredFramework{}, value)
	case prefixNetworkHost:
		return decodeInto(&networkOf(registry).Hosts, &routing.Host{}, value)
	case prefixSecret:
		return decode(value, &local.StoredSecret{})
	case prefixWeight:
		return decodeInto(&registry.Weights, &mesos.WeightInfo{}, value)
	case prefixQuota:
		return decodeInto(&registry.Quotas, &quotav1.QuotaConfig{}, value)
	}
	switch key {
	case keyFormat:
		return nil
	case keyDataKey:
		return decode(value, &local.DataKey{})
	case keyGrants:
		return checkGrantsFormat(value)
	case keyMaster:
		registry.LastMaster = &mesos.MasterInfo{}
		err := decode(value, registry.LastMaster)
		registry.LastMaster.ProtoReflect().SetUnknown(nil) // the services that it knew
		return err
	case keyNetwork: // It precedes the hosts.
		return decode(value, networkOf(registry))
	case keyHostMaintenance:
		registry.HostMaintenance = &local.HostMaintenance{}
		return decode(value, registry.HostMaintenance)
	case keyMaintenance:
		maintenance := &local.SetMaintenance{}
		err := decode(value, maintenance)
		registry.Schedules, registry.Machines = maintenance.Schedules, maintenance.Machines
		return err
	}
	return errors.New("has an unknown type: run the version that wrote it, or a newer one")
}

func decode(value []byte, msg proto.Message) error {
	if err := codec.UnmarshalWire(value, msg); err != nil {
		return fmt.Errorf("is damaged (%w): restore a backup with troupe restore --force", err)
	}
	return nil
}

func decodeInto[M proto.Message](list *[]M, msg M, value []byte) error {
	if err := decode(value, msg); err != nil {
		return err
	}
	*list = append(*list, msg)
	return nil
}
