package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/troupe-project/troupe/messages/rights"
)

// Confines reports whether it is certain that the user's apps in a group are confined.
func (s Service) Confines(ctx context.Context, group string) bool {
	leader, _ := s.leader(ctx)
	ctx, cancel := context.WithTimeout(ctx, imagesTimeout)
	defer cancel()
	var own struct{ Levels map[string]rights.Level }
	return leader != nil && leader.Get(ctx, "/rights?grants=true", &own) == nil && rights.Levels(own.Levels).Confines(group)
}

// OfferedPorts returns the first and last port of each range in the resources of the agents; nil if they are unknown.
func (s Service) OfferedPorts(ctx context.Context) (ranges [][2]int) {
	leader, _ := s.leader(ctx)
	ctx, cancel := context.WithTimeout(ctx, imagesTimeout)
	defer cancel()
	var listed struct {
		Slaves []struct{ Resources struct{ Ports string } }
	}
	if leader == nil || leader.Get(ctx, "/slaves", &listed) != nil {
		return nil
	}
	for _, agent := range listed.Slaves {
		for text := range strings.SplitSeq(strings.Trim(agent.Resources.Ports, "[]"), ",") {
			var one [2]int
			if _, err := fmt.Sscanf(text, "%d-%d", &one[0], &one[1]); err == nil {
				ranges = append(ranges, one)
			}
		}
	}
	return ranges
}
