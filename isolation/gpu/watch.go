package gpu

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/messages/trouble"
)

// driverInterval is the time between two queries of the driver. An update of its package breaks it while the agent runs.
const driverInterval = 30 * time.Second

// Troubles reports a driver that fails, or that lacks some of the GPUs in the agent's resources. The pool assigns no GPUs
// during this time. Call it regularly from one goroutine. It can block until the driver's timeout.
func (p *Pool) Troubles(ctx context.Context, registered int) []*trouble.Trouble {
	if time.Since(p.checked) >= driverInterval {
		found, err := p.options.Find(context.WithoutCancel(ctx), zerolog.Nop())
		p.checked = time.Now()
		p.mu.Lock()
		if p.failure = err; err == nil {
			p.failure = p.accept(found, registered)
		}
		p.mu.Unlock()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failure == nil {
		return nil
	}
	return []*trouble.Trouble{{
		Kind: trouble.KindGPUDriverFailing, Next: "nvidia-smi", OnHost: true, Text: "it offers no GPUs: " + p.failure.Error(),
	}}
}

// accept returns an error unless the driver has listed all GPUs of the pool. If the driver failed at the start of the agent, accept
// first fills the pool with the listed GPUs. The caller holds p.mu.
func (p *Pool) accept(found []Device, registered int) error {
	if p.options.Failure != nil {
		options := Options{Devices: p.options.Devices, Host: found}
		all, err := options.selected()
		switch {
		case err != nil:
			return err
		case registered == 0 && len(all) > 0:
			return errors.New("the Nvidia driver has recovered since the agent started; restart the agent")
		case len(all) < registered:
			return missingGPUs(registered - len(all))
		}
		p.all, p.options.Failure = all, nil
	}
	if missing := slices.DeleteFunc(slices.Clone(p.all), func(one Device) bool { return slices.Contains(found, one) }); len(missing) > 0 {
		return missingGPUs(len(missing))
	}
	return nil
}

func missingGPUs(count int) error {
	return fmt.Errorf("the Nvidia driver no longer lists %d of the agent's GPUs; reboot the host", count)
}
