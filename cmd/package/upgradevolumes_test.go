package main

import (
	"fmt"
	"testing"
	"time"
)

// releasedVolumes has volumes with a name, and on each host two without one: at a path of the image, and in the sandbox.
const releasedVolumes = `
id: /shop
apps:
  - id: db
    <<: &app {cpus: 0.1, mem: 32}
    cmd: exec busybox nc 10.0.0.254 7000 -e sh /writer app db
    container: {docker: {image: writer}, volumes: [{containerPath: /data, persistent: {name: db}}]}
  - id: restored
    <<: *app
    cmd: exec busybox nc 10.0.0.254 7000 -e sh /writer app restored
    container: {docker: {image: writer}, volumes: [{containerPath: /data, persistent: {name: restored, size: 16}}]}
  - id: suspended
    <<: *app
    cmd: exec busybox nc 10.0.0.254 7000 -e sh /writer app suspended
    container: {docker: {image: writer}, volumes: [{containerPath: /data, persistent: {name: suspended}}]}
  - id: image
    <<: &unnamed {cpus: 0.1, mem: 32, instances: 3, constraints: [[hostname, UNIQUE]]}
    cmd: exec busybox nc 10.0.0.254 7000 -e sh /writer app image@$HOST
    container: {docker: {image: writer}, volumes: [{containerPath: /data, persistent: {size: 16}}]}
  - id: sandbox
    <<: *unnamed
    cmd: exec busybox nc 10.0.0.254 7000 -e sh /writer app sandbox@$HOST
    container: {docker: {image: writer}, volumes: [{containerPath: files, persistent: {size: 16}}, {containerPath: /data, hostPath: files}]}
  - id: linked
    <<: *app
    cmd: mkdir -p /var/run/state && echo started >> /var/run/state/starts && exec sleep 10000
    container: {docker: {image: writer}, volumes: [{containerPath: /var/run/state, persistent: {name: linked}}]}
jobs:
  - name: report
    <<: *app
    schedule: 0 0 1 1 *
    command: busybox nc 10.0.0.254 7000 -e sh /writer job db
    container: {image: writer, volumes: [{containerPath: /data, persistent: {name: db}}]}
`

// Volumes of version 0.1.0, with and without names, keep their rows through the upgrade, in which no task restarts, and
// through a reboot of all hosts after it. rowModel checks the rows at each start of a task.
func upgradeVolumes(t *testing.T, u *upgrade) {
	model := newRowModel(t.Errorf)
	u.serveWriters(model)
	u.createCluster()
	first := u.hosts[0]
	running := []string{"db", "restored"}
	for _, h := range u.hosts {
		running = append(running, "image@"+h.address, "sandbox@"+h.address)
	}
	all := append([]string{"suspended"}, running...)
	for _, volume := range all {
		model.locked(func() { model.allow(volume, nil, time.Now()) })
	}
	runJob := func() {
		before := model.count("runs of the job")
		first.Await("troupe job run report")
		awaitModel(t, "a run of the job", func() bool { return model.count("runs of the job") > before })
	}

	for i, volume := range []string{"db", "restored", "suspended"} {
		first.Await(fmt.Sprintf("troupe volume create shop/%s --host=%s", volume, u.hosts[i].address))
	}
	first.MustRun("troupe apply - <<'END'" + releasedVolumes + "END")
	awaitRows(t, model, all)
	first.MustRun("troupe app scale shop/suspended 0 && troupe app scale shop/restored 0")
	first.Await("troupe volume backup shop/restored restored.tar")
	first.MustRun("troupe volume restore shop/restored restored.tar --host=10.0.0.3 && troupe app scale shop/restored 1")
	awaitRows(t, model, running)
	runJob()

	const tasks = `troupe tasks -o json | jq -r '.[] | select(.state == "TASK_RUNNING") | .task_id.value' | grep -v report | sort`
	tasksBefore, startsBefore := first.MustRun(tasks), model.count("starts of apps")
	for _, h := range u.hosts {
		u.install(h)
		u.failOver()
	}
	runJob()
	awaitRows(t, model, running)
	if after, starts := first.MustRun(tasks), model.count("starts of apps"); after != tasksBefore || starts != startsBefore {
		t.Errorf("%d writers have started during the upgrade; the tasks were\n%sand are\n%s", starts-startsBefore, tasksBefore, after)
	}

	// Version 0.1.0 has not mounted the volume behind the link. The operator follows the advice.
	save := first.Await(`troupe trouble -o json | jq -er '.troubles[] | select(.kind == "volume_not_mounted" and .affected == ["app /shop/linked"]) | .next'`)
	first.MustRun(save)
	first.MustRun("troupe app restart shop/linked")
	first.MustRun("troupe exec -i shop/linked -- tar -xf - -C /var/run/state < saved.tar")
	first.MustRun("troupe exec -i=false shop/linked -- busybox sync /var/run/state/starts /var/run/state") // Its host may lose power next.

	u.hosts[0].ShutDown()
	u.hosts[1].PowerOff()
	u.hosts[2].PowerOff()
	model.locked(func() { model.remove(func(*writer) bool { return true }) })
	for _, h := range u.hosts {
		h.PowerOn()
	}
	u.awaitCluster()
	first.Await("troupe app scale shop/suspended 1")
	awaitRows(t, model, all)
	runJob()
	first.Await(`[ "$(troupe exec -i=false shop/linked -- cat /var/run/state/starts | wc -l)" = 2 ]`) // the saved start, and this one
	first.Await("troupe volume backup shop/restored@1 - | tar -xO ./rows | cmp - <(tar -xOf restored.tar ./rows)")
	first.Await("troupe trouble | grep -x 'all is well' || { troupe trouble; false; }")
}

// awaitRows waits until the app of each volume has acknowledged more rows.
func awaitRows(t *testing.T, model *rowModel, volumes []string) {
	t.Helper()
	before := map[string]int{}
	for _, volume := range volumes {
		for _, w := range model.writersOf(volume) {
			before[w.task] = w.written
		}
	}
	for _, volume := range volumes {
		awaitModel(t, "rows of "+volume, func() bool {
			writers := model.writersOf(volume)
			return len(writers) == 1 && writers[0].isApp && writers[0].written > before[writers[0].task]+1
		})
	}
}

func awaitModel(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for began := time.Now(); !condition(); pause(200 * time.Millisecond) {
		if time.Since(began) > recoveryTimeout {
			t.Fatalf("still waiting for %s after %v", what, recoveryTimeout)
		}
	}
}
