package operation

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/termination"
)

// firstDeployment is a cluster in which an operation with a rollback creates one app with a health check.
type firstDeployment struct {
	Cluster
	t   *testing.T
	now time.Time
	app *pb.AppStatus
	op  *pb.Operation
}

const firstTimeout = time.Minute

func beginFirstDeployment(t *testing.T, volumes ...*pb.Volume) *firstDeployment {
	d := &firstDeployment{t: t, now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
	version := timeText(d.now)
	d.app = &pb.AppStatus{Deployments: []string{"d"}, Rollout: &pb.Rollout{}, App: &pb.App{
		Id: new("/db"), Instances: new(int32(1)), Version: &version, VersionInfo: &pb.VersionInfo{LastConfigChangeAt: &version},
		HealthChecks: []*pb.HealthCheck{{}}, Container: &pb.Container{Volumes: volumes},
	}}
	d.op = &pb.Operation{
		Request: &pb.StartOperation{Rollback: true, Timeout: durationpb.New(firstTimeout)},
		Parts:   []*pb.Part{{State: pb.Part_DEPLOYING, DeploymentId: "d", Since: version, Targets: []*pb.Target{{Id: "/db", DeploymentId: "d", Version: version}}}},
	}
	d.hasTask("TASK_RUNNING")
	return d
}

func (d *firstDeployment) Now() time.Time                   { return d.now }
func (d *firstDeployment) WakeAfter(time.Duration)          {}
func (d *firstDeployment) DescribeChecks(string) string     { return "" }
func (d *firstDeployment) App(string) *pb.AppStatus         { return d.app }
func (d *firstDeployment) Definition(string) *pb.App        { return d.app.App }
func (d *firstDeployment) History(string) History           { return History{} }
func (d *firstDeployment) Deployment(string) *pb.Deployment { return &pb.Deployment{} }

func (d *firstDeployment) hasTask(state string) {
	d.app.Tasks = []*pb.Task{{State: &state, Version: d.app.App.Version}}
}

// failTask ends the task, after which Marathon has counted a number of failures.
func (d *firstDeployment) failTask(end *termination.Termination, failures int32) {
	d.app.Tasks, d.app.Rollout.Failures = nil, failures
	d.app.LastFailure = &pb.TaskFailure{TaskId: new("db.1"), State: new("TASK_FAILED"), Version: d.app.App.Version, Timestamp: new(timeText(d.now)), Termination: end}
}

// after advances the operation after some time, and checks whether it has a rollback.
func (d *firstDeployment) after(wait time.Duration, wantRollback bool) {
	d.t.Helper()
	d.now = d.now.Add(wait)
	advance(d.op, d, func(Step) (*pb.AppsChanged, *pb.Refused) { return &pb.AppsChanged{}, nil })
	if got := len(d.op.Parts) > 1; got != wantRollback {
		d.t.Fatalf("rollback: %t, want %t: %v", got, wantRollback, d.op)
	}
}

func TestRebootIsNoCrash(t *testing.T) {
	for name, reboot := range map[string]func(*firstDeployment){
		"no exit status": func(d *firstDeployment) {
			d.failTask(&termination.Termination{Cause: termination.StatusLost}, Tolerated)
		},
		"executor vanished": func(d *firstDeployment) { d.failTask(nil, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			d := beginFirstDeployment(t)
			d.after(firstTimeout-time.Second, false)
			reboot(d)
			d.after(0, false)
			d.hasTask("TASK_RUNNING")
			d.after(firstTimeout, false)
			d.after(time.Second, true)
		})
	}
}

func TestRepeatedFailureWithoutCauseIsCrash(t *testing.T) {
	d := beginFirstDeployment(t)
	d.failTask(nil, Tolerated)
	d.after(0, true)
}

func TestTimeoutBeginsAgainWhenHostReturns(t *testing.T) {
	d := beginFirstDeployment(t)
	d.hasTask("TASK_UNREACHABLE")
	d.after(time.Hour, false)
	d.hasTask("TASK_RUNNING")
	d.after(0, false)
	d.after(firstTimeout, false)
	d.after(time.Second, true)
}

func TestRollbackAwaitsNextStartOnVolume(t *testing.T) {
	d := beginFirstDeployment(t, &pb.Volume{Persistent: &pb.PersistentVolume{}})
	d.failTask(termination.OfWaitStatus(1<<8), 1)
	d.hasTask("TASK_RUNNING")
	d.after(time.Hour, false)
	d.failTask(termination.OfWaitStatus(1<<8), 2)
	d.after(0, true)
}

func TestTimeoutAfterClockIsSetBack(t *testing.T) {
	d := beginFirstDeployment(t)
	d.after(-time.Hour, false)
	d.after(firstTimeout+time.Second, true)
}

func TestLostHostHoldsUntilReplacement(t *testing.T) {
	canary := func() *pb.Rollout {
		return &pb.Rollout{Phase: pb.RolloutRecord_PENDING, Ready: 1, Canaries: []*pb.CanaryStatus{{AppId: "/db", Instances: 1}}}
	}
	for name, c := range map[string]struct {
		rollout      *pb.Rollout
		host         string // of the only task
		isOld, holds bool
	}{
		"replaced":        {rollout: &pb.Rollout{Ready: 1}},
		"missing":         {rollout: &pb.Rollout{}, isOld: true, holds: true},
		"host returned":   {rollout: &pb.Rollout{}, isOld: true, host: "lost"},
		"not reached":     {rollout: &pb.Rollout{Phase: pb.RolloutRecord_PENDING}, isOld: true},
		"canary replaced": {rollout: canary()},
		"canary missing":  {rollout: canary(), isOld: true, holds: true},
	} {
		d := beginFirstDeployment(t)
		d.failTask(&termination.Termination{Cause: termination.StatusLost}, 0)
		d.hasTask("TASK_RUNNING")
		d.app.Rollout, d.app.Running, d.app.LastFailure.Host, d.app.Tasks[0].Host = c.rollout, 1, new("lost"), &c.host
		if c.isOld {
			d.app.Tasks[0].Version = new("1")
		}
		target := d.op.Parts[0].Targets[0]
		target.Before = &pb.Before{Instances: 1}
		if hold := (&operation{d.op, d}).holdOf(target); (hold != nil) != c.holds {
			t.Errorf("%s: the hold is %v", name, hold)
		}
	}
}
