package predecessor

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v0"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
)

// The replicated log in the work directory of a Mesos master.
const (
	logFolder = "replicated_log"
	lockFile  = "LOCK"
	// variable is the name of the registry in the log.
	variable = "registry"
)

var (
	// ErrNoRegistry means that there is no registry to import.
	ErrNoRegistry = errors.New("no Mesos registry")
	// ErrMasterRuns means that a running master uses the log.
	ErrMasterRuns = errors.New("registry is in use by a Mesos master")
	// ErrUndecided means that the other masters may not have the last change.
	ErrUndecided = errors.New("outcome of the last change is unknown to this master")
)

// RegistryFromJSON parses the response of a leading Mesos master to /registrar(1)/registry. Other masters return an
// empty object.
func RegistryFromJSON(answer []byte) (*local.Registry, error) {
	former := &v0.Registry{}
	if err := codec.UnmarshalJSON(answer, former); err != nil {
		return nil, err
	}
	if proto.Size(former) == 0 {
		return nil, fmt.Errorf("%w: this master is not leading, or has no agents yet", ErrNoRegistry)
	}
	return registryOf(former), nil
}

// RegistryFromLog reads the work directory of a stopped Mesos master without changing it.
func RegistryFromLog(workDir string) (*local.Registry, error) {
	folder := filepath.Join(workDir, logFolder)
	if err := checkUnused(folder); err != nil {
		return nil, err
	}
	db, err := leveldb.OpenFile(folder, &opt.Options{ReadOnly: true})
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", folder, err)
	}
	defer db.Close()
	value, err := lastSnapshot(db)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", folder, err)
	}
	former := &v0.Registry{}
	if err := proto.Unmarshal(value, former); err != nil {
		return nil, fmt.Errorf("%s: the registry is damaged: %w", folder, err)
	}
	return registryOf(former), nil
}

// lastSnapshot returns the last written registry. Keys are positions with leading zeros, so their order is that of the
// log.
func lastSnapshot(db *leveldb.DB) (value []byte, err error) {
	undecided := false
	records := db.NewIterator(nil, nil)
	defer records.Release()
	for records.Next() {
		record := &v0.LogRecord{}
		if err := proto.Unmarshal(records.Value(), record); err != nil {
			return nil, fmt.Errorf("record %q is damaged: %w", records.Key(), err)
		}
		if record.GetAction().GetAppend() == nil {
			continue // Promises of replicas and truncations.
		}
		operation := &v0.LogOperation{}
		if err := proto.Unmarshal(record.Action.Append.Bytes, operation); err != nil {
			return nil, fmt.Errorf("record %q is damaged: %w", records.Key(), err)
		}
		if operation.GetType() == v0.LogOperation_DIFF {
			return nil, fmt.Errorf("record %q is a diff of the previous one, which Mesos masters don't write", records.Key())
		}
		entry := operation.GetSnapshot().GetEntry()
		if entry.GetName() != variable {
			continue
		}
		if undecided = !record.Action.GetLearned(); !undecided {
			value = entry.Value
		}
	}
	switch err := records.Error(); {
	case err != nil:
		return nil, err
	case undecided:
		return nil, ErrUndecided
	case value == nil:
		return nil, fmt.Errorf("%w: registry is empty", ErrNoRegistry)
	}
	return value, nil
}

// registryOf converts the registry to Troupe's messages.
func registryOf(former *v0.Registry) *local.Registry {
	r := &local.Registry{Schedules: former.Schedules, Quotas: former.QuotaConfigs}
	for _, agent := range former.GetSlaves().GetSlaves() {
		r.Agents = append(r.Agents, &local.RegisteredAgent{Info: agent.Info, DrainInfo: agent.DrainInfo, Deactivated: agent.GetDeactivated()})
	}
	for _, agent := range former.GetUnreachable().GetSlaves() {
		r.Unreachable = append(r.Unreachable, &local.UnreachableAgent{
			Id: agent.Id, Timestamp: agent.Timestamp, DrainInfo: agent.DrainInfo, Deactivated: agent.GetDeactivated(),
		})
	}
	for _, agent := range former.GetGone().GetSlaves() {
		r.Gone = append(r.Gone, &local.GoneAgent{Id: agent.Id, Timestamp: agent.Timestamp})
	}
	for _, machine := range former.GetMachines().GetMachines() {
		r.Machines = append(r.Machines, machine.Info)
	}
	for _, quota := range former.Quotas {
		r.Quotas = append(r.Quotas, quotaOf(quota.Info))
	}
	for _, weight := range former.Weights {
		r.Weights = append(r.Weights, weight.Info)
	}
	return r
}

// quotaOf converts a quota from before Mesos 1.9, in which the guarantee is also the limit.
func quotaOf(info *quotav1.QuotaInfo) *quotav1.QuotaConfig {
	quota := &quotav1.QuotaConfig{Role: info.Role, Guarantees: map[string]*mesos.Value_Scalar{}, Limits: map[string]*mesos.Value_Scalar{}}
	for _, resource := range info.Guarantee {
		quota.Guarantees[resource.GetName()], quota.Limits[resource.GetName()] = resource.Scalar, resource.Scalar
	}
	return quota
}

// masterTimeout is the timeout of IsMaster.
const masterTimeout = 5 * time.Second

// IsMaster reports whether a Mesos master, and not a Troupe master, listens on an address. It returns false if there is
// no response.
func IsMaster(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, masterTimeout)
	defer cancel()
	client := &http.Client{
		// The request only identifies the program and contains nothing confidential, so any certificate is accepted.
		Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true},
		// A standby master of Troupe redirects to the leading master, which may be a Mesos master.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	for _, scheme := range []string{"http", "https"} {
		// All Troupe masters have this endpoint, and no Mesos master does.
		header, err := rest.Client{HTTP: client, URL: scheme + "://" + address}.Call(ctx, http.MethodGet, "/masters", nil, nil)
		if status := rest.StatusOf(err); header != nil && status != http.StatusBadRequest { // Some servers respond with it to plain HTTP on a TLS port.
			return status == http.StatusNotFound
		}
	}
	return false
}
