package check

import (
	"context"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/internal/dockerrun"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// The executor doesn't know the HEALTHCHECK of an image. It requests local.ImageCheck again shortly after each result and
// without a timeout. The adapter applies the image's times, and responds when Docker would report the health:
//
//	starting     attempts with growing pauses; responds after a success, or after the start period and all retries
//	healthy      an attempt after each interval; responds after a success, or after all retries have failed
//	unhealthy    an attempt after each interval; responds after each one

// images is implemented by Containers that run images.
type images interface {
	ImageCheck(context.Context, *mesos.ContainerID) (*dockerrun.Check, *mesos.CommandInfo, error)
}

func isImageCheck(order *local.RunCheck) bool {
	return !order.GetCommand().GetShell() && order.GetCommand().GetValue() == local.ImageCheck
}

// imageChecks contains the last result of each container until the executor's next request.
type imageChecks struct{ last sync.Map }

// health is a result of an image's check.
type health struct {
	healthy bool
	at      time.Time
}

const (
	// healthRetention is how long a result is kept. Without a request in this time, the task has stopped.
	healthRetention = time.Minute
	// idleInterval is the interval of the results for images without a check.
	idleInterval = 10 * time.Minute
)

// run blocks until the next result. probe runs a command in the container.
func (c *imageChecks) run(ctx context.Context, order *local.RunCheck, images images, probe func(*local.RunCheck) *local.CheckCompleted) *local.CheckCompleted {
	key := container.Key(order.GetContainerId())
	found, _ := c.last.LoadAndDelete(key)
	last, _ := found.(*health)
	check, command, err := images.ImageCheck(ctx, order.GetContainerId())
	result := &local.CheckCompleted{Correlation: order.GetCorrelation()}
	switch {
	case err != nil:
		result.Error = err.Error()
		return result
	case check != nil:
		timed := withTimes(*check, order.GetCommand().GetArguments())
		result = awaitHealth(timed, last, func(decisive bool) (result *local.CheckCompleted, gone bool) {
			attempt := proto.CloneOf(order)
			attempt.Probe, attempt.TimeoutNanos = &local.RunCheck_Command{Command: command}, int64(timed.Timeout)
			if !decisive {
				attempt.Sandbox = "" // Only the output that explains a change is kept.
			}
			if result = probe(attempt); result.GetError() != "" {
				_, _, err := images.ImageCheck(ctx, order.GetContainerId())
				return result, err != nil
			}
			return result, false
		})
	case last != nil:
		time.Sleep(idleInterval)
	}
	now := &health{healthy: passed(result), at: time.Now()}
	c.last.Store(key, now)
	time.AfterFunc(healthRetention, func() { c.last.CompareAndDelete(key, now) })
	return result
}

// withTimes applies the arguments of local.ImageCheck.
func withTimes(check dockerrun.Check, arguments []string) dockerrun.Check {
	for _, argument := range arguments {
		name, text, _ := strings.Cut(argument, "=")
		field := map[string]*time.Duration{"interval": &check.Interval, "timeout": &check.Timeout}[name]
		if value, err := time.ParseDuration(text); field != nil && err == nil && value > 0 {
			*field = value
		}
	}
	return check
}

func passed(result *local.CheckCompleted) bool {
	return result.GetExitStatus() == 0 && result.GetError() == "" && !result.GetTimedOut()
}

// awaitHealth makes attempts until there is a result to report. last is nil while the container is starting. An attempt is
// decisive if its failure makes the container unhealthy; gone means that the container has terminated.
func awaitHealth(check dockerrun.Check, last *health, attempt func(decisive bool) (result *local.CheckCompleted, gone bool)) *local.CheckCompleted {
	if last != nil {
		time.Sleep(time.Until(last.at.Add(check.Interval)))
	}
	if last != nil && !last.healthy {
		result, _ := attempt(false)
		return result
	}
	began := time.Now()
	for attempts := 1; ; attempts++ {
		decisive, pause := attempts >= check.Retries, check.Interval
		if elapsed := time.Since(began); last == nil {
			decisive = decisive && elapsed >= check.StartPeriod+time.Duration(check.Retries)*check.Interval
			pause = actors.StartPause(elapsed, min(check.Interval, longestStartPause))
		}
		if result, gone := attempt(decisive); passed(result) || decisive || gone {
			return result
		}
		time.Sleep(pause)
	}
}

// longestStartPause is Docker's default of --start-interval.
const longestStartPause = 5 * time.Second
