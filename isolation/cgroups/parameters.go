package cgroups

import (
	"context"
	"strconv"

	"github.com/troupe-project/troupe/isolation/internal/dockerrun"
	"github.com/troupe-project/troupe/messages/local"
)

// applyParameters applies the parameters pids-limit and device of a container of the type DOCKER. Devices take effect
// with the next call of limit.
func (i *isolator) applyParameters(order *local.LaunchContainer) error {
	options, err := dockerrun.Parse(order)
	if err != nil {
		return err
	}
	switch s := i.subsystem.(type) {
	case pids:
		if options.PIDsLimit > 0 {
			return write(i.groups(order.GetContainerId()).paths[0], "pids.max", strconv.FormatInt(options.PIDsLimit, 10))
		}
	case devices:
		files, err := options.DeviceFiles()
		if err != nil || len(files)+len(options.DeviceRules) == 0 {
			return err
		}
		rules := make([]DeviceRule, len(files))
		for n, file := range files {
			if rules[n], err = DeviceAt(file.Host, file.Access); err != nil {
				return err
			}
		}
		for _, rule := range options.DeviceRules {
			rules = append(rules, DeviceRule(rule))
		}
		return s.requested.Set(order.GetContainerId(), rules)
	}
	return nil
}

// Keep implements container.Reconciler. It restores the requested devices, which the next update would remove.
func (i *isolator) Keep(ctx context.Context, known []*local.LaunchContainer) error {
	d, ok := i.subsystem.(devices)
	if !ok {
		return nil
	}
	for _, order := range known {
		id := order.GetContainerId()
		if !i.hasGroup(id) {
			continue
		}
		// A device can have been unplugged. This must not prevent the start of the agent.
		if i.applyParameters(order) == nil && len(d.requested.of(id)) > 0 {
			if err := i.Update(ctx, id, nil, nil); ignoreMissing(err) != nil {
				return err
			}
		}
	}
	return nil
}
