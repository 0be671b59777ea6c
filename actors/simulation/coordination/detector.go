package coordination

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/simulation"
)

// DetectorKind informs actors on its node about the leading master. Its config is a DetectorConfig.
const DetectorKind actors.Kind = "detector"

const (
	// firstRetry and lastRetry are the minimum and maximum delay between attempts to reach the service.
	firstRetry = 500 * time.Millisecond
	lastRetry  = 5 * time.Second
	// reassurance is the interval between regular questions. An unreachable service is detected by a watch, so this
	// only protects against errors in the service. It is long because every node has a detector.
	reassurance = 10 * time.Minute
)

// detector monitors the service. It is passive while the connection is open, since the service sends changes.
type detector struct {
	services  []actors.PID // the first one is the current one
	timeout   time.Duration
	listeners []actors.PID
	obey      func(epoch uint64)
	dice      *actors.Dice

	told *simulation.LeaderKnown // the last notification; nil if there was none or no leader
	// cluster is the cluster of the last leader. offset is added to its epochs, so that they exceed those of earlier
	// clusters. obeyed is the highest sum.
	cluster        string
	offset, obeyed uint64
	retry          time.Duration
	timer          actors.Timer
	expiry         actors.Timer
}

func newDetector(config *simulation.DetectorConfig, obey func(epoch uint64)) *detector {
	d := &detector{obey: obey, timeout: time.Duration(config.GetSessionTimeoutNanos())}
	for _, text := range append([]string{config.GetCoordinationPid()}, config.GetMoreCoordinationPids()...) {
		d.services = append(d.services, mustParse(text))
	}
	for _, text := range config.GetListenerPids() {
		d.listeners = append(d.listeners, mustParse(text))
	}
	return d
}

// Receive implements actors.Actor.
func (d *detector) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		d.dice = actors.NewDice(ctx.NewID())
		d.ask(ctx)
	case *simulation.DetectionDue:
		d.ask(ctx)
	case *simulation.LeaderKnown:
		d.leaderKnown(ctx, msg)
	case *local.NodeDisconnected, *local.ActorTerminated:
		if d.expiry == 0 {
			d.expiry = ctx.After(d.timeout, &simulation.DetectionExpiryDue{})
		}
		d.askNext(ctx)
	case *simulation.DetectionExpiryDue:
		d.expiry = 0
		if d.told != nil {
			d.told = nil
			d.tell(ctx, "")
		}
	}
}

func (d *detector) ask(ctx actors.Context) {
	ctx.Watch(d.services[0])
	ctx.Send(d.services[0], &simulation.WatchLeader{})
	d.askAgain(ctx, reassurance)
}

func (d *detector) askAgain(ctx actors.Context, after time.Duration) {
	ctx.Cancel(d.timer)
	d.timer = ctx.After(after/2+time.Duration(d.dice.Float64()*float64(after)), &simulation.DetectionDue{})
}

// askNext asks the next member of the service.
func (d *detector) askNext(ctx actors.Context) {
	d.services = append(d.services[1:len(d.services):len(d.services)], d.services[0])
	d.retry = backoff.Next(d.retry, firstRetry, lastRetry)
	d.askAgain(ctx, d.retry)
}

func (d *detector) leaderKnown(ctx actors.Context, msg *simulation.LeaderKnown) {
	if len(d.services) > 1 && ctx.Sender().Address != d.services[0].Address {
		return // It was asked before, and may be disconnected.
	}
	if msg.GetPid() == "" && len(d.services) > 1 {
		d.askNext(ctx)
		return
	}
	d.retry = 0
	ctx.Cancel(d.expiry)
	d.expiry = 0
	// A member with an outdated log names the current leader with an earlier epoch. Real detectors follow the address.
	same := d.told.GetPid() == msg.GetPid()
	if d.told.GetCluster() == msg.GetCluster() &&
		(same && d.told.GetEpoch() >= msg.GetEpoch() || len(d.services) == 1 && d.told.GetEpoch() > msg.GetEpoch()) {
		return
	}
	d.told = msg
	if d.cluster != msg.GetCluster() {
		d.cluster, d.offset = msg.GetCluster(), d.obeyed+1-msg.GetEpoch()
	}
	d.obeyed = max(d.obeyed, msg.GetEpoch()+d.offset)
	d.obey(d.obeyed)
	d.tell(ctx, msg.GetPid())
}

func (d *detector) tell(ctx actors.Context, pid string) {
	for _, listener := range d.listeners {
		ctx.Send(listener, &local.MasterDetected{Pid: pid})
	}
}
