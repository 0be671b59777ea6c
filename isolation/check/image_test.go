package check

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/isolation/internal/dockerrun"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// scriptedImage is a container whose check passes at certain times after its start.
type scriptedImage struct {
	check   *dockerrun.Check
	began   time.Time
	passes  func(elapsed time.Duration) bool
	endsAt  time.Duration
	checks  imageChecks
	written int // attempts whose output was kept
}

func (s *scriptedImage) ImageCheck(context.Context, *mesos.ContainerID) (*dockerrun.Check, *mesos.CommandInfo, error) {
	if s.endsAt > 0 && time.Since(s.began) >= s.endsAt {
		return nil, nil, errors.New("unknown container")
	}
	return s.check, &mesos.CommandInfo{}, nil
}

// results requests results like an executor, and returns them with their times.
func (s *scriptedImage) results(count int, arguments ...string) (results []string) {
	s.began = time.Now()
	order := &local.RunCheck{Sandbox: "/sandbox", Probe: &local.RunCheck_Command{Command: &mesos.CommandInfo{Arguments: arguments}}}
	for range count {
		result := s.checks.run(context.Background(), order, s, func(attempt *local.RunCheck) *local.CheckCompleted {
			if attempt.GetSandbox() != "" {
				s.written++
			}
			if _, _, err := s.ImageCheck(context.Background(), nil); err != nil {
				return &local.CheckCompleted{Error: err.Error()}
			} else if s.passes(time.Since(s.began)) {
				return &local.CheckCompleted{}
			}
			return &local.CheckCompleted{ExitStatus: 1 << 8}
		})
		results = append(results, fmt.Sprint(time.Since(s.began).Truncate(5*time.Second), " ", passed(result)))
	}
	return results
}

func TestTimesOfImageCheck(t *testing.T) {
	const second = time.Second
	check := &dockerrun.Check{Interval: 10 * second, Timeout: second, StartPeriod: 60 * second, Retries: 3}
	never := func(time.Duration) bool { return false }
	for name, test := range map[string]struct {
		image     *scriptedImage
		arguments []string
		want      []string
		written   int
	}{
		"no check": {image: &scriptedImage{}, want: []string{"0s true", "10m0s true"}},
		"slow start": {image: &scriptedImage{check: check, passes: func(at time.Duration) bool { return at >= 70*second }},
			want: []string{"1m10s true", "1m20s true"}},
		"never healthy": {image: &scriptedImage{check: check, passes: never}, want: []string{"1m30s false", "1m40s false"}, written: 1},
		"one failure": {image: &scriptedImage{check: check, passes: func(at time.Duration) bool { return at != 10*second }},
			want: []string{"0s true", "20s true"}},
		"outage": {image: &scriptedImage{check: check, passes: func(at time.Duration) bool { return at == 0 || at >= 50*second }},
			want: []string{"0s true", "30s false", "40s false", "50s true"}, written: 1},
		"own interval": {image: &scriptedImage{check: check, passes: func(time.Duration) bool { return true }}, arguments: []string{"interval=5s"},
			want: []string{"0s true", "5s true"}},
		"container ends": {image: &scriptedImage{check: check, passes: never, endsAt: 20 * second}, want: []string{"20s false"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := test.image.results(len(test.want), test.arguments...); !slices.Equal(got, test.want) || test.image.written != test.written {
					t.Errorf("%q with the output of %d attempts, want %q with %d", got, test.image.written, test.want, test.written)
				}
			})
		})
	}
}
