package main

import (
	"path/filepath"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// cutPower drops the unsynced writes of some hosts, and boots them again.
func cutPower(hosts ...*host) {
	for _, h := range hosts {
		h.PowerOff()
	}
	for _, h := range hosts {
		h.PowerOn()
	}
}

// The power fails right after each command that confirms a change. The hosts must return by themselves, with that change.
func TestPowerCutAfterEachCommand(t *testing.T) {
	s := newSite(t)
	s.recorded = true
	h := s.addHost()
	h.installRestic()
	archive := filepath.Join(t.TempDir(), "db.tar")
	image := imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t))
	if err := tarball.WriteToFile(archive, name.MustParseReference("db"), image); err != nil {
		t.Fatal(err)
	}
	h.Put(archive, "/root/db.tar")
	h.MustRun("systemctl enable --now troupe-{master,agent,marathon,chronos,batch} && sync /etc/systemd/system/multi-user.target.wants")
	const (
		ready = "troupe agents | grep -w active && troupe app list && troupe job list && troupe batch list"
		app   = `troupe apply - <<< '{id: /shop/db, cmd: exec busybox sleep 9999, cpus: 0.1, mem: 32, taskKillGracePeriodSeconds: 1,
			secrets: {db: {source: shop/db}}, env: {PASSWORD: {secret: db}}, networks: [{mode: container, name: troupe}],
			container: {type: MESOS, docker: {image: "troupe.internal/shop/db:1"}, volumes: [{containerPath: /data, mode: RW, persistent: {name: data}}]}}'`
		project = `echo '{name: shop, secrets: {key: {environment: KEY}}, services: {mail: {image: "troupe.internal/shop/db:1", command: "busybox echo $KEY",
			secrets: [key], x-troupe: {schedule: "0 0 29 2 *"}}}}' > compose.yaml && `
		inApp = "troupe exec shop/db -- busybox "
	)
	for _, step := range []struct{ command, check string }{
		{"echo sesame | troupe secret set shop/db", "troupe secret export-key /run/key"},
		{"troupe secret export-key data.key", "troupe secret export-key /run/key && cmp data.key /run/key"},
		{"troupe quota set lab --limit=cpus:8", "troupe quota | grep lab"},
		{"troupe job add report --schedule=@yearly --command=true", "troupe job list | grep report"},
		{"troupe batch submit --cpus=0.1 --mem=32MB -- true", "troupe batch show 1"},
		{"troupe alert add team --slack=http://127.0.0.1:9/hook", "troupe alert list | grep team"},
		{"troupe image push shop/db:1 --from=db.tar", "troupe image list | grep shop/db"},
		{app, inApp + "env | grep PASSWORD=sesame"},
		{"echo first > row && troupe cp row shop/db:/data/row", inApp + "grep first /data/row"},
		{"troupe volume backup shop/data data.tar", "tar -xOf data.tar | grep first && " + inApp + "rm -f /data/row"},
		{"troupe app scale shop/db 0", "troupe app list | grep 0/0 && troupe volume list | grep shop/data"},
		{"troupe volume restore shop/data data.tar", "troupe app scale shop/db 1 && " + inApp + "grep first /data/row"},
		{"troupe snapshot setup --to=/srv/backups --kit=recovery.kit", "grep /srv/backups recovery.kit && troupe snapshot list shop/data | grep shop/data"},
		{"troupe backup state.backup", "troupe restore state.backup --work_dir=/run/restored"},
		{"troupe invite --master", "troupe masters | grep 10.0.0.1:5050 && " + inApp + "env | grep PASSWORD=sesame"},
		{"troupe app delete shop/db", "troupe app list -o json | jq -e 'length == 0'"},
		{
			project + "KEY=first troupe apply compose.yaml && KEY=second troupe apply compose.yaml",
			project + "KEY=second troupe plan --detailed-exitcode compose.yaml && troupe app versions --group shop | grep 'current .*job shop_mail, secret shop/key'",
		},
		{"troupe token create ci --deployer=/shop", "troupe token list | grep ^ci"},
		{"troupe invite --client=ann | su - eve", asUser("troupe agents --context=host1")},
		{"troupe revoke ann", asUser("troupe agents --context=host1 2>&1 | grep 401")},
	} {
		h.Await(ready)
		t.Log(step.command)
		h.Await("set -o pipefail; " + step.command) // Right after a boot, a service can still refuse it.
		cutPower(h)
		h.Await(step.check)
	}

	second := s.addHost()
	second.MustRun(h.MustRun("troupe invite"))
	cutPower(second, h)
	second.Await("troupe agents | grep -E '^10.0.0.2 +active '")
}

// The same for the commands that change hosts over SSH. The laptop also loses its power.
func TestPowerCutAfterHostCommands(t *testing.T) {
	hosttest.Slow(t, "hosts")
	s := newSite(t)
	l := s.addLaptop()
	first, second := s.addServer(), s.addServer()
	l.MustRun("sync --file-system /")

	l.must("troupe host add root@10.0.0.1")
	cutPower(first, l.host)
	l.wantHosts("host1*")
	l.Await(asUser("troupe app list && troupe job list"))

	l.must("troupe host add root@10.0.0.2")
	cutPower(second, first, l.host)
	l.wantHosts("host1* host2")
	second.Await("systemctl is-active troupe-lb")
	l.Await(asUser("troupe app list && troupe job list && troupe volume list"))

	l.must("troupe host remove host2")
	cutPower(second, first, l.host)
	l.wantHosts("host1*")
	second.wantUninstalled()
}
