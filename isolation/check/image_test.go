package check

import (
	"context"
	"errors"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/internal/dockerrun"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

type fixedImage struct {
	check *dockerrun.Check
	err   error
}

func (f fixedImage) ImageCheck(context.Context, *mesos.ContainerID) (*dockerrun.Check, *mesos.CommandInfo, error) {
	return f.check, &mesos.CommandInfo{Value: new("probe")}, f.err
}

func TestImageCheckReturnsItsSettings(t *testing.T) {
	image := fixedImage{check: &dockerrun.Check{Interval: 10 * time.Second, Timeout: time.Second, StartPeriod: time.Minute, Retries: 3}}
	probed := func(timeout string, interval time.Duration) *local.CheckCompleted {
		settings := &local.ImageCheckSettings{IntervalNanos: int64(interval), StartPeriodNanos: int64(time.Minute), Retries: 3}
		return &local.CheckCompleted{Message: "probe " + timeout, ImageSettings: settings}
	}
	for name, test := range map[string]struct {
		image     fixedImage
		arguments []string
		want      *local.CheckCompleted
	}{
		"no check":            {want: &local.CheckCompleted{ImageSettings: &local.ImageCheckSettings{IntervalNanos: int64(idleInterval)}}},
		"times of the image":  {image: image, want: probed("1s", 10*time.Second)},
		"own times":           {image: image, arguments: []string{"interval=5s", "timeout=2s"}, want: probed("2s", 5*time.Second)},
		"container has ended": {image: fixedImage{err: errors.New("unknown container")}, want: &local.CheckCompleted{Error: "unknown container"}},
	} {
		order := &local.RunCheck{Probe: &local.RunCheck_Command{Command: &mesos.CommandInfo{Arguments: test.arguments}}}
		got := runImageCheck(t.Context(), order, test.image, func(attempt *local.RunCheck) *local.CheckCompleted {
			return &local.CheckCompleted{Message: attempt.GetCommand().GetValue() + " " + time.Duration(attempt.TimeoutNanos).String()}
		})
		if !proto.Equal(got, test.want) {
			t.Errorf("%s: %v, want %v", name, got, test.want)
		}
	}
}
