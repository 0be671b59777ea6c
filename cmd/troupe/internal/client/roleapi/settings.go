// Package roleapi reads and changes the quotas, weights and reservations of roles.
package roleapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
	"github.com/troupe-project/troupe/messages/resources"
)

// Settings contains the quotas, weights and reservations of a cluster, to compare them with those in files. The zero value
// checks them without a cluster.
type Settings struct {
	leader  cli.Endpoint
	quotas  map[string]*quotav1.QuotaConfig
	weights map[string]float64
	agents  []*agent
	hosts   func() hostnames.Table
}

// ReadSettings reads the settings of a cluster.
func ReadSettings(ctx context.Context, leader cli.Endpoint) (*Settings, error) {
	s := &Settings{leader: leader, weights: map[string]float64{}}
	s.hosts = sync.OnceValue(func() hostnames.Table { return hostnames.Read(ctx, leader) })
	quotas, err := QuotasByRole(ctx, leader)
	if err != nil {
		return nil, err
	}
	s.quotas = quotas
	answer, err := leader.MasterCall(ctx, masterv1.Call_GET_WEIGHTS)
	if err != nil {
		return nil, err
	}
	for _, weight := range answer.GetGetWeights().GetWeightInfos() {
		s.weights[weight.GetRole()] = weight.GetWeight()
	}
	s.agents, err = cli.AllAgents(ctx, leader)
	return s, err
}

// Setting is the effect of a definition on a quota, a weight or a reservation.
type Setting struct {
	Before, After map[string]any // Before is nil if there is no such setting.
	Change        func(ctx context.Context) error
}

// Quota compares the quota of a role with a definition such as {"guarantee": "cpus:4", "limit": "cpus:10"}.
func (s *Settings) Quota(role string, fields map[string]any) (setting Setting, err error) {
	if err := resources.ValidateRole(role); err != nil {
		return setting, err
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if known := []string{"guarantee", "limit"}; !slices.Contains(known, name) {
			return setting, fmt.Errorf("unknown field %s%s; expected guarantee or limit", cli.Printable(name), cli.DidYouMean(name, known))
		}
		if _, isText := fields[name].(string); !isText && fields[name] != nil {
			return setting, fmt.Errorf(`%s: expected resources as a text, such as "cpus:4;mem:4096"`, name)
		}
	}
	quota := &quotav1.QuotaConfig{Role: &role}
	for name, amounts := range map[string]*map[string]*mesos.Value_Scalar{"guarantee": &quota.Guarantees, "limit": &quota.Limits} {
		text, _ := fields[name].(string)
		if *amounts, err = ParseScalars(name, text); err != nil {
			return setting, errors.New(strings.Replace(err.Error(), "flag --", "", 1))
		}
	}
	if present := s.quotas[role]; present != nil {
		setting.Before = quotaFields(present)
	}
	setting.After = quotaFields(quota)
	if setting.Before == nil {
		maps.DeleteFunc(setting.After, isNone)
	}
	setting.Change = func(ctx context.Context) error { return UpdateQuota(ctx, s.leader, false, quota) }
	return setting, nil
}

// Roles returns all quotas and weights in the format of files.
func (s *Settings) Roles() map[string]any {
	roles := map[string]any{}
	if len(s.weights) > 0 {
		roles["weights"] = s.weights
	}
	quotas := map[string]any{}
	for role, quota := range s.quotas {
		fields := quotaFields(quota)
		maps.DeleteFunc(fields, isNone)
		quotas[role] = fields
	}
	if len(quotas) > 0 {
		roles["quotas"] = quotas
	}
	return roles
}

func isNone(_ string, value any) bool { return value == "none" }

func quotaFields(quota *quotav1.QuotaConfig) map[string]any {
	return map[string]any{"guarantee": cmp.Or(Scalars(quota.Guarantees), "none"), "limit": cmp.Or(Scalars(quota.Limits), "none")}
}

// Weight compares the weight of a role with a number.
func (s *Settings) Weight(role, text string) (setting Setting, err error) {
	weight, err := strconv.ParseFloat(text, 64)
	if err != nil || !(weight > 0) {
		return setting, fmt.Errorf("expected a weight above 0, not %q", text)
	}
	present, known := s.weights[role]
	if !known {
		present = 1
	}
	setting.Before, setting.After = map[string]any{"weight": present}, map[string]any{"weight": weight}
	setting.Change = func(ctx context.Context) error {
		return UpdateWeights(ctx, s.leader, &mesos.WeightInfo{Role: &role, Weight: &weight})
	}
	return setting, resources.ValidateRole(role)
}

// Reservation compares the resources that are reserved for a role on an agent with quantities such as cpus:2;mem:1024.
func (s *Settings) Reservation(role, host, text string) (setting Setting, err error) {
	wanted, err := resources.ParseQuantities(text)
	if err != nil {
		return setting, err
	}
	if s.leader.Address == "" { // There is no cluster.
		setting.After = map[string]any{"resources": wanted.String()}
		return setting, resources.ValidateRole(role)
	}
	at, err := cli.ChooseOne("agent", s.agents, hostnames.OfAgent, s.hosts().Listed(host)[0])
	if err != nil {
		return setting, err
	}
	present := ReservedOn(at).Filter(func(r *resources.Resource) bool {
		return resources.ReservedTo(role)(r) && resources.DynamicallyReserved(r) && resources.Scalars(r) && !resources.PersistentVolumes(r)
	})
	reserved := present.ScalarQuantities()
	if !reserved.IsEmpty() {
		setting.Before = map[string]any{"resources": reserved.String()}
	}
	setting.After = map[string]any{"resources": cmp.Or(wanted.String(), "none")}
	setting.Change = func(ctx context.Context) error {
		if less := reserved.Subtract(wanted); !less.IsEmpty() {
			err := s.leader.Call(ctx, &masterv1.Call{Type: masterv1.Call_UNRESERVE_RESOURCES.Enum(), UnreserveResources: &masterv1.Call_UnreserveResources{
				AgentId: at.GetAgentInfo().GetId(), Resources: take(present, less),
			}}, nil)
			if err != nil {
				return err
			}
		}
		more := wanted.Subtract(reserved)
		if more.IsEmpty() {
			return nil
		}
		added, err := ReservedFor(role, "", more.String())
		if err != nil {
			return err
		}
		return s.leader.Call(ctx, &masterv1.Call{Type: masterv1.Call_RESERVE_RESOURCES.Enum(), ReserveResources: &masterv1.Call_ReserveResources{
			AgentId: at.GetAgentInfo().GetId(), Resources: added.Protos(),
		}}, nil)
	}
	return setting, resources.ValidateRole(role)
}

// take returns reserved resources with these quantities.
func take(from resources.Resources, quantities resources.Quantities) []*mesos.Resource {
	left := slices.Clone(quantities)
	var taken []*mesos.Resource
	for _, one := range from.Protos() {
		i := slices.IndexFunc(left, func(q resources.Quantity) bool { return q.Name == one.GetName() })
		if i < 0 || left[i].Amount == 0 {
			continue
		}
		amount := min(left[i].Amount, resources.New(one).Scalar(one.GetName()))
		left[i].Amount -= amount
		part := proto.CloneOf(one)
		part.Scalar.Value = new(amount.Float())
		taken = append(taken, part)
	}
	return taken
}
