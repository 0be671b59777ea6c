package hosts

import (
	"context"
	"fmt"
)

// enableBatch starts the batch queue. Like the other schedulers, it runs on each host of a master.
const enableBatch = "systemctl --quiet enable --now troupe-batch"

// startBatch starts the batch queue if the user has asked for it, and waits until it responds.
func (a *addition) startBatch(ctx context.Context) error {
	if !a.batch {
		return nil
	}
	for _, h := range where(a.hosts, (*host).hasMaster) {
		if err := a.connect(ctx, h); err != nil {
			return err
		}
		a.report("%s: starting the batch queue", h)
		if _, err := h.machine.Change(ctx, enableBatch, nil); err != nil {
			return fmt.Errorf("start the batch queue on %w", err)
		}
	}
	return eventually(ctx, func() error {
		s, err := a.find(ctx)
		if err == nil {
			err = s.leader.Get(ctx, "/services/troupe-batch/v1/jobs", &struct{}{})
		}
		if err != nil {
			return fmt.Errorf("the batch queue doesn't respond; `journalctl --unit=troupe-batch` on the host of a master shows why: %w", err)
		}
		return nil
	})
}
