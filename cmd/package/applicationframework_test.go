package main

import (
	"strings"

	"github.com/troupe-project/troupe/cmd/package/machine"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// meet makes each task of a gang connect to all of them by name, and check that they have the same secret.
const meet = `
import os, socket, threading, time
token, peers, served = os.environ["TOKEN"].encode(), os.environ["PEERS"].split(","), threading.Semaphore(0)
def serve(server):
    while True:
        with server.accept()[0] as client:
            client.sendall(token)
        served.release()
threading.Thread(target=serve, args=(socket.create_server(("", 7000)),), daemon=True).start()
for peer in peers:
    for attempt in range(600):
        try:
            assert socket.create_connection((peer, 7000), 5).recv(99) == token == b"sesame"
            break
        except OSError:
            time.sleep(0.1)
    else:
        raise SystemExit("no connection to " + peer)
for peer in peers:
    assert served.acquire(timeout=60)
print("rank", os.environ["RANK"], "of", os.environ["WORLD_SIZE"], "has met all")
`

// runFramework runs the example of docs/frameworks/frameworks.md with the token of a deployer. Each of its tasks needs a port that every host
// has only once, so they run on all three hosts.
func (a *application) runFramework() {
	h := a.hosts[2]
	a.putProgram(h.Machine, "gang")
	h.MustRun(asUser(`(umask 077; troupe token create ann --deployer=/lab > ann.credential) && cat > meet.py <<'END'` + meet + "END"))
	h.MustRun(asUser(`echo sesame | troupe secret set lab/token --credential=ann.credential`))
	const asDeployer = "export MESOS_CREDENTIAL=$PWD/ann.credential; "
	output := h.MustRun(asUser(asDeployer +
		`timeout 120 gang -group=/lab/vision -image=shop:2 -tasks=3 -secret=lab/token -resources='cpus:0.1;mem:64;ports:[31999-31999]' -record=recording ` +
		`"python3 -c '$(cat meet.py)'"`))
	if !strings.Contains(output, "3 tasks finished") {
		a.t.Errorf("the gang: %s", output)
	}
	for command, want := range map[string]string{
		"troupe logs lab/vision/gang-2": "rank 2 of 3 has met all",
		"troupe trace show recording":   "TASK_FINISHED",
		`troupe execute --name=one --image=shop:2 --resources='cpus:0.1;mem:64' --env_secret=TOKEN=lab/token --follow --command='echo "<$TOKEN>"'`: "<sesame>",
	} {
		if output := h.MustRun(asUser(asDeployer + command)); !strings.Contains(output, want) {
			a.t.Errorf("%s: want %q in %s", command, want, output)
		}
	}
	h.refused(asDeployer+"troupe execute --name=one --image=shop:2 --env_secret=TOKEN=prod/db --resources='cpus:0.1;mem:64'", 5, "only secrets of its groups")

	h.MustRun(asUser(asDeployer + `troupe execute --name=two --image=shop:2 --resources='cpus:0.1;mem:64' --command='sleep 1000' --detach && troupe kill two`))

	// The first example connects with the settings of the host.
	a.putProgram(h.Machine, "greeter")
	if output := h.MustRun("timeout 60 greeter"); !strings.Contains(output, "greeted") {
		a.t.Errorf("the greeter: %s", output)
	}
}

// putProgram installs one of the examples on a machine.
func (a *application) putProgram(m *machine.Machine, name string) {
	program, err := processtest.Build(a.t.Context(), a.t.TempDir(), "cmd/examples/"+name)
	if err != nil {
		a.t.Fatal(err)
	}
	m.Put(program, "/usr/local/bin/"+name)
	m.MustRun("chmod 755 /usr/local/bin/" + name)
}
