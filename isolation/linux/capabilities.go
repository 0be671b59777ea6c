package linux

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/bits"
	"os"
	"strings"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// capabilities is the isolator linux/capabilities.
type capabilities struct {
	container.Defaults
	effective, bounding *mesos.CapabilityInfo
}

// NewCapabilities creates the isolator linux/capabilities. A container starts with the effective set. None of its
// programs can exceed the bounding set.
func NewCapabilities(options Options) (container.Isolator, error) {
	if err := requireRoot(); err != nil {
		return nil, err
	}
	c := capabilities{effective: options.Effective, bounding: options.Bounding}
	if _, _, err := c.choose(nil); err != nil {
		return nil, fmt.Errorf("--effective_capabilities: %w", err)
	}
	return c, nil
}

func (capabilities) Name() string { return "linux/capabilities" }

// Shape implements container.Shaper.
func (c capabilities) Shape(_ context.Context, launch *container.Launch) error {
	bounding, effective, err := c.choose(launch.Order.GetContainer().GetLinuxInfo())
	launch.Spec.Rights.Bounding, launch.Spec.Rights.Effective = bounding, effective
	return err
}

// choose returns the sets that the container requests, or the defaults of the agent. nil means all capabilities of the
// container's user.
func (c capabilities) choose(asked *mesos.LinuxInfo) (boundingSet, effectiveSet *uint64, err error) {
	//lint:ignore SA1019 Frameworks that are older than the other two fields still send the deprecated one.
	effective := cmp.Or(asked.GetEffectiveCapabilities(), asked.GetCapabilityInfo(), c.effective)
	bounding := cmp.Or(asked.GetBoundingCapabilities(), c.bounding, effective)
	if bounding == nil {
		return nil, nil, nil
	}
	ceiling, err := bitSet(bounding)
	if err != nil {
		return nil, nil, err
	}
	if c.bounding != nil {
		allowed, err := bitSet(c.bounding)
		if err != nil {
			return nil, nil, err
		}
		if beyond := ceiling &^ allowed; beyond != 0 {
			return nil, nil, fmt.Errorf("bounding capabilities %s are not among --bounding_capabilities of this agent", names(beyond))
		}
	}
	if effective == nil {
		return &ceiling, nil, nil
	}
	start, err := bitSet(effective)
	if err != nil {
		return nil, nil, err
	}
	if beyond := start &^ ceiling; beyond != 0 {
		return nil, nil, fmt.Errorf("capabilities %s are not allowed: the bounding set is %s", names(beyond), cmp.Or(names(ceiling), "empty"))
	}
	return &ceiling, &start, nil
}

// firstCapability is the value of the kernel's capability 0 in CapabilityInfo.
const firstCapability = mesos.CapabilityInfo_CHOWN

// bitSet converts capabilities to a bit set with the numbers of the kernel.
func bitSet(info *mesos.CapabilityInfo) (uint64, error) {
	var set uint64
	for _, capability := range info.GetCapabilities() {
		if _, known := mesos.CapabilityInfo_Capability_name[int32(capability)]; !known || capability < firstCapability {
			return 0, fmt.Errorf("there is no capability %s", capability)
		}
		set |= 1 << (capability - firstCapability)
	}
	return set, nil
}

func names(set uint64) string {
	var list []string
	for ; set != 0; set &= set - 1 {
		list = append(list, (firstCapability + mesos.CapabilityInfo_Capability(bits.TrailingZeros64(set))).String())
	}
	return strings.Join(list, ", ")
}

// Options are the agent flags for privileges: defaults and limits for containers.
type Options struct {
	// Effective is --effective_capabilities, and Bounding is --bounding_capabilities; nil if not set.
	Effective, Bounding *mesos.CapabilityInfo
	// SeccompConfigDir is the folder with profiles. SeccompProfileName is the default profile.
	SeccompConfigDir, SeccompProfileName string
}

func requireRoot() error {
	if os.Geteuid() != 0 {
		return errors.New("limiting the privileges of containers requires root")
	}
	return nil
}
