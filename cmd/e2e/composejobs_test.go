package e2e

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// A preview of a branch is two commands. Its job has all that a service has, and its purge leaves other groups as they are.
func TestComposePreview(t *testing.T) {
	p := startComposeProject(t, "--network_range=auto")
	if p == nil {
		return
	}
	chronos := start(t, "chronos", "--master="+p.master.address, "--work_dir="+processtest.TempDir(t), "--decline_offer_duration=100",
		"--mesos_authentication_principal=marathon")
	p.await("", "job", "list")
	write(t, filepath.Join(p.folder, "key"), "sesame")
	write(t, filepath.Join(p.folder, "motd"), "hello")
	const script = "busybox wget -qO- web:8000/page; cat /run/secrets/key /motd /part/page; echo $$MODE | busybox tee /out/report"
	file := func(command, extension string) string {
		p.with(`secrets: {key: {file: ./key}}, volumes: {pages: {}, out: {}}, services: {
  web: {BASE, volumes: ["pages:/pages"], command: "sh -c 'busybox mkdir -p /pages/a; printf page >/pages/a/page; exec busybox httpd -f -p 8000 -h /pages/a'",
    healthcheck: {test: [CMD, cat, /pages/a/page], interval: 1s}},
  report: {image: %q, init: true, entrypoint: [sh, -c], command: [%q], environment: {MODE: nightly}, secrets: [key], depends_on: [web], x-troupe: {%s},
    healthcheck: %s, volumes: ["out:/out", "./motd:/motd:ro", {type: volume, source: pages, target: /part, volume: {subpath: a}}]}}`,
			p.image, command, extension, map[bool]string{false: "{disable: true}", true: `{test: [CMD, "true"], interval: 1s}`}[extension == ""])
		return filepath.Join(p.folder, "compose.yaml")
	}
	const schedule = `schedule: "30 2 1 1 *"`
	p.succeeds("(?s)volume /shop/out: created.*app /shop/web: running.*job shop_report: created", "apply", file(script, schedule))
	p.succeeds("nothing to change", "plan", file(script, schedule))
	p.succeeds("tools:1@sha256:", "job", "list", "-o", "json")
	p.succeeds("", "job", "run", "shop_report")
	p.await("pagesesamehellopagenightly", "job", "logs", "shop_report")
	p.fails("no run that far back", "job", "logs", "shop_report", "--back=18446744073709551615")
	p.succeeds("pagesesamehellopagenightly", "logs", "shop/report")
	p.await("shop_report \\| pagesesamehellopagenightly", "logs", "shop", "--since=1h30m")
	p.succeeds("", "job", "add", "greet", "--schedule=30 2 1 1 *", "--command=true", "--env=WORD=a b", "--mem=1GB")
	p.succeeds(`(?s)"mem": *1024\b`, "job", "list", "-o", "json")
	p.succeeds(`"name": *"WORD",\s*"value": *"a b"`, "job", "list", "-o", "json")
	p.succeeds("", "job", "delete", "greet")
	p.await(`HOST +APP OR JOB\n(?s:.*) /shop/web\n`, "ps")

	// The service becomes an app and a job again, with its volume and without --prune. The app starts after the end of the run.
	p.succeeds("", "apply", file("trap 'sleep 1; echo job >>/out/report; exit' TERM; echo started; sleep 999 & wait", schedule))
	p.succeeds("", "job", "run", "shop_report")
	p.await("started", "job", "logs", "shop_report")
	p.succeeds("(?s)becomes the app /shop/report.*app /shop/report: running.*job shop_report: removed", "apply", file("echo app >>/out/report; sleep 999", ""),
		"--accept=second-writer:/shop/pages")
	p.await("^nightly\n(job\n)?app\n$", "exec", "shop/report", "--", "cat", "/out/report")
	p.succeeds("(?s)becomes the job shop_report.*app /shop/report: removed.*job shop_report: created", "apply", file("sleep 999", schedule))

	p.succeeds("job shop-pr-1_report: created", "apply", "--group=shop-pr-1", file("sleep 999", schedule))
	(&secretCluster{t: t, files: p.folder}).saveRandomImage("tool.tar", 100)
	for _, repository := range []string{"shop/tool", "shop", "shop2/tool"} {
		p.succeeds("", "image", "push", repository+":1", "--from="+filepath.Join(p.folder, "tool.tar"))
	}
	p.succeeds("", "app", "run", "--file="+writeTemporary(t, []byte(`{"id": "/other/reader", "cmd": "sleep 999", "instances": 0,
		"container": {"type": "MESOS", "volumes": [{"containerPath": "files", "mode": "RO", "persistent": {"name": "/shop/out"}}]}}`)))
	p.succeeds("", "job", "run", "shop_report")
	p.await("shop_report .* running", "job", "list")

	p.fails(`(?s)app /shop/web\n  job shop_report\n  history of /shop, with all earlier definitions\n  volume /shop/pages on .*secret shop/key\n  repository shop/tool.*keeps the volume /shop/out.*--purge needs --yes`,
		"app", "delete", "--group", "shop", "--purge")
	p.fails("(?s)volume /shop/pages: deleted.*volume /shop/out stays: other groups need it for /other/reader", "app", "delete", "--group", "shop", "--purge", "--yes")
	p.succeeds("", "app", "delete", "other/reader")
	p.succeeds("^volume /shop/out: deleted\n(waiting.*\n)?$", "app", "delete", "--group", "shop", "--purge", "--yes")
	p.succeeds("^/shop: nothing to delete", "app", "delete", "--group", "shop", "--purge", "--yes")
	p.succeeds("nothing to change", "plan", "--group=shop-pr-1", file("sleep 999", schedule))
	p.succeeds(`^\S*shop[:@]\S+\n\S*shop2/tool\S+\n$`, "image", "list", "-o", "name")

	if !p.backupContains("nightly") {
		t.Error("the backup lacks the remaining job")
	}
	preview := []string{"--group=shop-pr-1", file("sleep 999", schedule)}
	for _, start := range [][]string{
		{"app", "start", "--group", "shop-pr-1"}, {"app", "restart", "--group", "shop-pr-1"}, append([]string{"apply", "--instances=file"}, preview...),
	} {
		p.succeeds("job shop-pr-1_report: paused", "app", "stop", "--group=shop-pr-1")
		p.succeeds("", append([]string{"apply"}, preview...)...)
		p.succeeds("shop-pr-1_report +- +paused", "job", "list")
		p.succeeds("job shop-pr-1_report: resumed", start...)
		p.succeeds("shop-pr-1_report .* idle", "job", "list")
	}
	p.succeeds("", "job", "add", "lonely", "--group=/solo", "--schedule=@yearly", "--command=true")
	p.succeeds("^job lonely: paused\n$", "app", "stop", "--group", "solo")
	p.succeeds("^job lonely: deleted\n$", "app", "delete", "--group", "solo")
	p.fails("the group /solo doesn't exist", "app", "delete", "--group", "solo")
	p.succeeds("job shop-pr-1_report: deleted", "app", "delete", "--group", "shop-pr-1", "--purge", "--yes")
	for _, kind := range []string{"app", "job", "volume", "secret"} {
		p.succeeds("^$", kind, "list", "-o", "name")
	}
	if p.backupContains("nightly") {
		t.Error("the backup contains a variable of the purged jobs")
	}

	// The defaults of `app run` are named when they hurt. With the volume of its image, the app would stop first.
	stateless := "--file=" + writeTemporary(t, []byte(`{"labels": {"TROUPE_ANONYMOUS_VOLUMES": ""}}`))
	p.succeeds("the image exposes port 8000.*--port=8000", "app", "run", "wide", stateless, "--image="+p.image,
		"--command=sleep 999", "--cpus=3", "--domain=a.example.com", "--detach")
	p.await("/wide +1/1", "app", "list")
	p.succeeds("the update will wait.*--force --cpus=0.1", "app", "update", "wide", "--env=A=1", "--force", "--detach")

	chronos.kill(syscall.SIGKILL)
	p.fails("nothing was deleted: list the jobs", "app", "delete", "--group", "shop2", "--purge", "--yes")
}
