package roleapi

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
	"github.com/troupe-project/troupe/messages/resources"
)

// QuotasByRole returns all quotas.
func QuotasByRole(ctx context.Context, leader cli.Endpoint) (map[string]*quotav1.QuotaConfig, error) {
	answer, err := leader.MasterCall(ctx, masterv1.Call_GET_QUOTA)
	quotas := map[string]*quotav1.QuotaConfig{}
	for _, config := range answer.GetGetQuota().GetStatus().GetConfigs() {
		quotas[config.GetRole()] = config
	}
	return quotas, err
}

// Scalars formats quantities like --resources: cpus:2;mem:1024.
func Scalars(amounts map[string]*mesos.Value_Scalar) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(amounts)) {
		parts = append(parts, name+":"+cli.Number(amounts[name].GetValue()))
	}
	return strings.Join(parts, ";")
}

// UpdateWeights sets the weights of roles.
func UpdateWeights(ctx context.Context, leader cli.Endpoint, weights ...*mesos.WeightInfo) error {
	return leader.Call(ctx, &masterv1.Call{
		Type: masterv1.Call_UPDATE_WEIGHTS.Enum(), UpdateWeights: &masterv1.Call_UpdateWeights{WeightInfos: weights},
	}, nil)
}

// UpdateQuota sets the quotas of roles.
func UpdateQuota(ctx context.Context, leader cli.Endpoint, force bool, quotas ...*quotav1.QuotaConfig) error {
	return leader.Call(ctx, &masterv1.Call{
		Type: masterv1.Call_UPDATE_QUOTA.Enum(), UpdateQuota: &masterv1.Call_UpdateQuota{Force: &force, QuotaConfigs: quotas},
	}, nil)
}

// ParseScalars parses quantities in the format of --resources.
func ParseScalars(flag, text string) (map[string]*mesos.Value_Scalar, error) {
	if text == "" {
		return nil, nil
	}
	quantities, err := resources.ParseQuantities(text)
	if err != nil {
		return nil, cli.UsageError{Err: fmt.Errorf("flag --%s: %w", flag, err)}
	}
	amounts := map[string]*mesos.Value_Scalar{}
	for _, quantity := range quantities {
		amounts[quantity.Name] = &mesos.Value_Scalar{Value: new(quantity.Amount.Float())}
	}
	if err := resources.CheckSpelling(slices.Sorted(maps.Keys(amounts))...); err != nil {
		return nil, cli.UsageError{Err: fmt.Errorf("flag --%s: %w", flag, err)}
	}
	return amounts, nil
}
