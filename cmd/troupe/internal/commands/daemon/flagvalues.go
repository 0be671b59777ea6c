package daemon

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// parseRate parses count/duration, such as "10/1mins". An empty text means no limit.
func parseRate(text string) (permits uint32, nanos int64, err error) {
	if text == "" {
		return 0, 0, nil
	}
	count, duration, ok := strings.Cut(text, "/")
	number, err := strconv.ParseUint(count, 10, 32)
	if !ok || err != nil || number == 0 {
		return 0, 0, fmt.Errorf("invalid rate %q: expected count/duration, such as 10/1mins", text)
	}
	per, err := flags.ParseDuration(duration)
	if err == nil && per <= 0 {
		err = fmt.Errorf("invalid rate %q: the duration must be greater than zero", text)
	}
	return uint32(number), int64(per), err
}

// parseWeights parses role=weight,….
func parseWeights(text string) ([]*mesos.WeightInfo, error) {
	var weights []*mesos.WeightInfo
	for _, pair := range cli.SplitList(text) {
		role, number, _ := strings.Cut(pair, "=")
		if err := resources.ValidateRole(role); err != nil {
			return nil, err
		}
		weight, err := strconv.ParseFloat(number, 64)
		if err != nil || !(weight > 0) || strings.Contains(number, "_") {
			return nil, fmt.Errorf("invalid weight %q: expected role=weight with a weight above zero", pair)
		}
		weights = append(weights, &mesos.WeightInfo{Role: &role, Weight: &weight})
	}
	return weights, nil
}

// parseRoles parses a comma-separated list of roles.
func parseRoles(text string) ([]string, error) {
	roles := cli.SplitList(text)
	wrong := make([]error, len(roles))
	for i, role := range roles {
		wrong[i] = resources.ValidateRole(role)
	}
	return roles, errors.Join(wrong...)
}

// parseExecutorLimit parses a positive number; "": unlimited.
func parseExecutorLimit(text string) (uint32, error) {
	if text == "" {
		return 0, nil
	}
	limit, err := strconv.ParseUint(text, 10, 32)
	if err != nil || limit == 0 {
		return 0, errors.New("expected a positive number")
	}
	return uint32(limit), nil
}

// parseAmounts parses sets of resources, name:amount;…|….
func parseAmounts(text string) ([]*local.ResourceQuantities, error) {
	var sets []*local.ResourceQuantities
	for set := range strings.SplitSeq(text, "|") {
		if set == "" {
			continue
		}
		quantities, err := resources.ParseQuantities(set)
		if err != nil {
			return nil, err
		}
		amounts := map[string]float64{}
		for _, quantity := range quantities {
			amounts[quantity.Name] = quantity.Amount.Float()
		}
		if err := resources.CheckSpelling(slices.Sorted(maps.Keys(amounts))...); err != nil {
			return nil, err // Nothing would ever be offered.
		}
		sets = append(sets, &local.ResourceQuantities{Quantities: amounts})
	}
	return sets, nil
}

// formatAmounts is the inverse of parseAmounts.
func formatAmounts(sets []*local.ResourceQuantities) string {
	texts := make([]string, len(sets))
	for i, set := range sets {
		var amounts []string
		for _, name := range slices.Sorted(maps.Keys(set.Quantities)) {
			amounts = append(amounts, fmt.Sprintf("%s:%v", name, set.Quantities[name]))
		}
		texts[i] = strings.Join(amounts, ";")
	}
	return strings.Join(texts, "|")
}

// parseDomain parses the flag --domain of master and agent.
func parseDomain(text string) (*mesos.DomainInfo, error) {
	if text == "" {
		return nil, nil
	}
	domain := &mesos.DomainInfo{}
	if err := flags.Message(text, domain); err != nil {
		return nil, err
	}
	if domain.GetFaultDomain() == nil {
		return nil, errors.New("expected fault_domain with region and zone")
	}
	return domain, nil
}

// parseNames parses a comma-separated list of resource names.
func parseNames(text string) ([]string, error) {
	names := cli.SplitList(text)
	return names, resources.CheckSpelling(names...)
}
