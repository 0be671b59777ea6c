package check

import (
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/internal/dockerrun"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// images is implemented by Containers that run images.
type images interface {
	ImageCheck(context.Context, *mesos.ContainerID) (*dockerrun.Check, *mesos.CommandInfo, error)
}

func isImageCheck(order *local.RunCheck) bool {
	return !order.GetCommand().GetShell() && order.GetCommand().GetValue() == local.ImageCheck
}

// idleInterval is the interval of the results for images without a check.
const idleInterval = 10 * time.Minute

// runImageCheck runs the HEALTHCHECK of a container's image once. The executor doesn't know the image, so the result contains the settings
// for the next run. probe runs a command in the container.
func runImageCheck(ctx context.Context, order *local.RunCheck, images images,
	probe func(*local.RunCheck) *local.CheckCompleted) *local.CheckCompleted {
	check, command, err := images.ImageCheck(ctx, order.GetContainerId())
	if err != nil {
		return &local.CheckCompleted{Correlation: order.GetCorrelation(), Error: err.Error()}
	}
	if check == nil {
		idle := &local.ImageCheckSettings{IntervalNanos: int64(idleInterval)}
		return &local.CheckCompleted{Correlation: order.GetCorrelation(), ImageSettings: idle}
	}
	timed, attempt := withTimes(*check, order.GetCommand().GetArguments()), proto.CloneOf(order)
	attempt.Probe, attempt.TimeoutNanos = &local.RunCheck_Command{Command: command}, int64(timed.Timeout)
	result := probe(attempt)
	result.ImageSettings = &local.ImageCheckSettings{
		IntervalNanos: int64(timed.Interval), StartPeriodNanos: int64(timed.StartPeriod), Retries: uint32(timed.Retries),
	}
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
