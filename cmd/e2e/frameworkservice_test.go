package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cluster/nodekey"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// frameworkService runs the parameter server, and then shows its credentials to the test.
const frameworkService = `
name: lab
services:
  trainer:
    image: %s
    command: [sh, -c, 'echo "secret=$$MESOS_SECRET issuer=$$TROUPE_NODE_ISSUER"; /parameters --rounds=20; exec /parameters --rounds=1000000']
    stop_grace_period: 1s
    x-troupe: {framework: true}
`

// In a cluster with TLS and authentication, a deployer applies a scheduler as a Compose service. It reaches its confined executors on the
// network troupe. Its credentials allow nothing else, and end with its task.
func TestComposeServiceRunsFramework(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	const ip = "10.9.9.1"
	if output, err := exec.Command("ip", "address", "add", ip+"/32", "dev", "lo").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	dir, a := processtest.TempDir(t), &authority{t, t.TempDir()}
	registry := imagetest.Serve(t, nil)
	image := registry.Push("parameters:1", parameterServerImage(t))
	if made := troupe(t, nil, "cert", "--dir="+a.dir, "host,"+ip); made.status != 0 {
		t.Fatal(made)
	}
	write(t, filepath.Join(dir, "ops"), "ops secret\n")
	start := func(name string, port int, args ...string) *daemon {
		d := asDaemon(t, name, append([]string{
			name, "--ip=" + ip, "--hostname=" + ip, fmt.Sprint("--port=", port), "--work_dir=" + filepath.Join(dir, fmt.Sprint(port)),
			"--ssl_key_file=" + a.path("host", "key"), "--ssl_cert_file=" + a.path("host", "crt"), "--ssl_ca_file=" + a.path("ca", "crt"),
		}, args...))
		if d.address = fmt.Sprint(ip, ":", port); name != "marathon" {
			d.scheme, d.client = "https", a.client("")
		}
		d.restart()
		return d
	}
	master := start("master", 5050, "--credentials="+dir+"/ops", "--admins=ops", "--service_principals=ops", "--allocation_interval=10ms",
		"--authenticate_agents", "--authenticate_frameworks", "--authenticate_http_frameworks", "--authenticate_http_readwrite",
		"--network_range=auto")
	for _, port := range []int{5060, 5070} {
		start("agent", port, "--master="+master.address, "--credential="+dir+"/ops", "--registration_backoff_factor=10ms",
			"--runtime_dir="+filepath.Join(dir, fmt.Sprint("run-", port)), "--resources=cpus:4;mem:4096;disk:1024",
			"--isolation=auto", "--verify_executors", "--docker_registry="+registry.URL,
			"--authenticate_http_readwrite", "--http_authenticators=master")
	}
	start("marathon", 8080, "--master="+master.address, "--mesos_authentication_principal=ops", "--mesos_authentication_secret=secret",
		"--http_master_credentials", "--acme_directory=").awaitLogged(`"message":"subscribed"`)

	must := func(credential string, args ...string) string {
		t.Helper()
		env := []string{"MESOS_MASTER=" + master.address, "LIBPROCESS_SSL_CA_FILE=" + a.path("ca", "crt"), "MESOS_CREDENTIAL=" + dir + "/" + credential}
		got := troupe(t, env, args...)
		if got.status != 0 {
			t.Fatal(got)
		}
		return got.stdout
	}
	write(t, filepath.Join(dir, "ann"), must("ops", "token", "create", "ann", "--deployer=/lab"))
	write(t, filepath.Join(dir, "compose.yaml"), fmt.Sprintf(frameworkService, image))
	must("ann", "apply", "--timeout=1mins", filepath.Join(dir, "compose.yaml"))
	var shown []string
	eventually(t, "the scheduler prints the result", func() error {
		output := must("ann", "app", "logs", "/lab/trainer")
		shown = regexp.MustCompile(`secret=(\S+) issuer=http://([^@]+)@(\S+)`).FindStringSubmatch(output)
		return errorUnless(shown != nil && strings.Contains(output, "weights after 20 rounds, in millionths: ["), output)
	})
	var ofGroup, ofOthers string
	eventually(t, "the second run has subscribed", func() error {
		var state struct{ Frameworks []struct{ ID, Name string } }
		err := master.get("/frameworks", &state)
		for _, f := range state.Frameworks {
			if f.Name == "parameters" {
				ofGroup = f.ID
			} else {
				ofOthers = f.ID
			}
		}
		return errorUnless(ofGroup != "", fmt.Sprint(state, err))
	})

	scheduler, task, issuer := shown[1], shown[2], shown[3]
	proofs := master.address + nodekey.Path
	expect := func(want int, token, address, framework string, role nodekey.Role) {
		t.Helper()
		eventually(t, fmt.Sprint(address, " responds to a ", role, " of ", framework, " with ", want), func() error {
			client := rest.Client{HTTP: master.client, Header: http.Header{"Authorization": {"Bearer " + token}}}
			request := nodekey.Request{Framework: framework, Role: role, Peer: nodekey.Listener}
			request.Connection = make([]byte, nodekey.ConnectionSize)
			_, err := client.Call(t.Context(), http.MethodPost, "https://"+address, request, nil)
			return errorUnless(err == nil && want == ok || rest.StatusOf(err) == want, fmt.Sprint(err))
		})
	}
	expect(ok, scheduler, proofs, ofGroup, nodekey.Member)
	expect(http.StatusForbidden, scheduler, proofs, ofOthers, nodekey.Member)
	expect(http.StatusUnauthorized, scheduler+"A", proofs, ofGroup, nodekey.Member)
	expect(http.StatusForbidden, scheduler, master.address+"/teardown", ofGroup, nodekey.Member)
	expect(ok, task, issuer, ofGroup, nodekey.Client)
	expect(http.StatusForbidden, task, issuer, ofGroup, nodekey.Member)
	expect(http.StatusForbidden, task, issuer, ofOthers, nodekey.Client)

	must("ann", "app", "delete", "/lab/trainer")
	expect(http.StatusUnauthorized, scheduler, proofs, ofGroup, nodekey.Member)
	expect(http.StatusForbidden, task, issuer, ofGroup, nodekey.Client)
	eventually(t, "the workers have ended with their app", func() error {
		tasks := must("ann", "tasks")
		return errorUnless(!strings.Contains(tasks, "worker-"), tasks)
	})
}

// serviceOnLoopback runs the parameter server whenever the test creates a file, and first tries other requests.
const serviceOnLoopback = `
name: lab
services:
  trainer:
    image: %s
    command:
      - sh
      - -c
      - |
        issuer=$${TROUPE_NODE_ISSUER#*@}
        for url in $$MESOS_MASTER/health $$MESOS_MASTER/state $${issuer%%%%/*}/state; do wget -q -O - http://$$url 2>&1 && echo passed; done
        for rounds in 20 21; do /parameters --rounds=$$rounds; until rm /tmp/again; do sleep 0.1; done 2> /dev/null; done
    tmpfs: [/tmp]
    stop_grace_period: 1s
    x-troupe: {framework: true}
`

// The daemons of a new host listen only on loopback, where they let anybody read. A deployer's scheduler and its executors work there,
// also after a restart of the agent, and can't read.
func TestComposeServiceRunsFrameworkOnLoopback(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	dir, registry := processtest.TempDir(t), imagetest.Serve(t, nil)
	image := registry.Push("parameters:1", parameterServerImage(t))
	write(t, filepath.Join(dir, "ops"), "ops secret\n")
	start := func(name string, port int, args ...string) *daemon {
		d := asDaemon(t, name, append([]string{name, fmt.Sprint("--port=", port), "--work_dir=" + filepath.Join(dir, name)}, args...))
		d.address = fmt.Sprint("127.0.0.1:", port)
		d.restart()
		return d
	}
	master := start("master", 5050, "--credentials="+dir+"/ops", "--admins=ops", "--service_principals=ops", "--allocation_interval=10ms",
		"--authenticate_agents", "--authenticate_frameworks", "--authenticate_http_frameworks", "--authenticate_http_readwrite",
		"--network_range=auto")
	agent := start("agent", 5051, "--master="+master.address, "--credential="+dir+"/ops", "--registration_backoff_factor=10ms",
		"--runtime_dir="+dir+"/run", "--resources=cpus:4;mem:4096;disk:1024", "--isolation=auto", "--verify_executors",
		"--docker_registry="+registry.URL, "--authenticate_http_readwrite", "--http_authenticators=master")
	start("marathon", 8080, "--master="+master.address, "--mesos_authentication_principal=ops", "--mesos_authentication_secret=secret",
		"--http_master_credentials", "--acme_directory=").awaitLogged(`"message":"subscribed"`)
	run := func(credential string, args ...string) result {
		return troupe(t, []string{"MESOS_MASTER=" + master.address, "MESOS_CREDENTIAL=" + dir + "/" + credential}, args...)
	}
	must := func(credential string, args ...string) {
		t.Helper()
		eventually(t, fmt.Sprint(args, " succeeds"), func() error {
			got := run(credential, args...)
			return errorUnless(got.status == 0, fmt.Sprint(got))
		})
	}
	awaitResult := func(rounds int) (output string) {
		t.Helper()
		eventually(t, "the scheduler prints the result", func() error {
			got := run("ann", "app", "logs", "/lab/trainer")
			output = got.stdout
			return errorUnless(strings.Contains(output, fmt.Sprint("weights after ", rounds, " rounds")), fmt.Sprint(got))
		})
		return output
	}
	write(t, filepath.Join(dir, "ann"), run("ops", "token", "create", "ann", "--deployer=/lab").stdout)
	write(t, filepath.Join(dir, "compose.yaml"), fmt.Sprintf(serviceOnLoopback, image))
	must("ann", "apply", "--timeout=1mins", filepath.Join(dir, "compose.yaml"))
	if output := awaitResult(20); strings.Count(output, "passed") != 1 || strings.Count(output, "404 Not Found") != 2 {
		t.Errorf("only the first request should pass:\n%s", output)
	}

	agent.kill(syscall.SIGKILL)
	agent.restart()
	must("ann", "exec", "/lab/trainer", "--", "touch", "/tmp/again")
	awaitResult(21)
	must("ann", "app", "delete", "/lab/trainer")
}

func parameterServerImage(t *testing.T) v1.Image {
	path, err := processtest.Build(t.Context(), t.TempDir(), "cmd/examples/parameters")
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	file := imagetest.File("parameters", string(program))
	file.Mode = 0o755
	return imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t), imagetest.Layer(t, file))
}
