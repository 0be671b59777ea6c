package main

import (
	"fmt"
	"strings"
)

// useToken deploys to /staging with a token, and tries to see or change /prod by commands, at all ports, and from a container.
func (a *application) useToken() {
	h := a.hosts[2]
	h.installDocker()
	h.writeSource("2")
	h.do("(umask 077; troupe token create ci --deployer=/staging > ci.credential)")
	h.do("troupe app run staging/web --build=src --port=8000 --cpus=0.1 --credential=ci.credential")
	database := a.awaitInstances(h, "prod/db", "run", func(all []instance) bool { return len(all) == 1 })[0]
	asToken := func(command string) (output string, status int) {
		before, after, _ := strings.Cut(command, " -- ")
		output, status, _ = h.Run(asUser(strings.TrimSuffix(before+" --credential=ci.credential -- "+after, " -- ")))
		return output, status
	}

	for command, want := range map[string]string{
		"troupe app list": "/staging/web", "troupe tasks": "staging_web.", "troupe job list": "", "troupe secret list": "", "troupe volume list": "",
		"troupe image list": "staging/web",
		"troupe exec staging/web -- cat /proc/self/status": "NoNewPrivs:\t1",
	} {
		if output, status := asToken(command); status != 0 || !strings.Contains(output, want) || strings.Contains(output, "prod") || strings.Contains(output, "dump") {
			a.t.Errorf("%s: status %d: %s", command, status, output)
		}
	}
	address := strings.TrimSpace(h.MustRun(`troupe app show prod/db -o json | jq -r '.tasks[0].ipAddresses[0].ipAddress'`))
	for _, command := range []string{
		"troupe app show prod/db", "troupe app scale prod/web 0", "troupe app delete prod/web", "troupe app delete --group prod", "troupe app versions prod/web",
		"troupe logs prod/db", "troupe logs " + database.ID, "troupe exec prod/db -- true", "troupe execute --app=prod/web -- true",
		"troupe why prod/db", "troupe kill " + database.ID, "troupe job run dump", "troupe secret delete prod/db", "troupe volume backup prod/dumps dumps.tar",
		"troupe drain 10.0.0.1", "troupe backup state", "troupe access grant token:ci deployer /prod",
		"troupe app run staging/host --command=true", "troupe app update staging/web --network_groups=/prod",
		"troupe app update staging/web --domain=" + domain,
		fmt.Sprintf(`troupe exec staging/web -- python3 -c "import socket; socket.create_connection(('%s', 5432), 2)"`, address),
	} {
		if output, status := asToken(command); status == 0 || strings.Contains(output, "unknown") {
			a.t.Errorf("%s: status %d: %s", command, status, output)
		}
	}

	// The pages of the web UI read these paths.
	curl := `curl --silent --show-error --location-trusted --max-time 20 --cacert /etc/troupe/ssl/ca.crt --user "$(tr ' ' : < /home/eve/ci.credential)" https://`
	for _, other := range a.hosts {
		for port, paths := range map[int][]string{
			5050: {"/state", "/tasks", "/metrics/tasks", "/trouble", "/secrets", "/network/state", "/services/marathon/v2/apps", "/services/chronos/v1/scheduler/jobs"},
			5051: {"/state", "/containers", "/monitor/statistics", "/files/debug", "/metrics/tasks"},
			8443: {"/v2/apps", "/v2/groups", "/v2/tasks", "/v2/volumes", "/v2/deployments", "/v2/queue", "/metrics"},
			4443: {"/v1/scheduler/jobs"},
		} {
			script := "for path in " + strings.Join(paths, " ") + "; do echo; echo $path; " + curl + fmt.Sprint(other.address, ":", port) + "$path; done"
			if output := h.MustRun(script); strings.Contains(output, "prod") || strings.Contains(output, "dump") {
				a.t.Errorf("port %d of %s shows /prod to the token: %s", port, other.name, output)
			}
		}
	}
	if author := h.MustRun("troupe app versions staging/web"); !strings.Contains(author, "token:ci") {
		a.t.Errorf("the versions lack their author: %s", author)
	}
	h.MustRun(asUser("troupe app delete staging/web --credential=ci.credential"))
}
