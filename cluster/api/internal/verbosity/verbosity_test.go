package verbosity

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A cluster and Marathon in one process share the log level. Restoring it after one temporary change must not set the
// temporary level of another.
func TestLastChangeCounts(t *testing.T) {
	before := zerolog.GlobalLevel()
	t.Cleanup(func() { zerolog.SetGlobalLevel(before) })
	synctest.Test(t, func(t *testing.T) {
		zerolog.SetGlobalLevel(zerolog.InfoLevel)
		expect := func(level zerolog.Level, raised uint32) {
			t.Helper()
			if got := zerolog.GlobalLevel(); got != level || Raised() != raised {
				t.Errorf("the log level is %v, increased by %d; want %v, %d", got, Raised(), level, raised)
			}
		}
		pass := func(duration time.Duration) {
			hosttest.Advance(duration)
			synctest.Wait()
		}
		Raise(2, time.Minute)
		expect(zerolog.DebugLevel, 2)
		Set(zerolog.ErrorLevel, time.Hour)
		expect(zerolog.ErrorLevel, 0)
		pass(2 * time.Minute)
		expect(zerolog.ErrorLevel, 0) // the duration of the first change no longer applies
		pass(time.Hour)
		expect(zerolog.InfoLevel, 0)

		Raise(1, time.Minute)
		Set(zerolog.WarnLevel, 0)
		pass(2 * time.Minute)
		expect(zerolog.WarnLevel, 0)
		Raise(0, time.Minute)
		expect(zerolog.WarnLevel, 0) // a permanent change sets the usual level
		pass(2 * time.Minute)
		expect(zerolog.WarnLevel, 0)
	})
}
