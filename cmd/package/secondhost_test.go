package main

import (
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// The troupe-* services of a fresh package can only be reached from their host, where changes require the credential.
// `troupe invite` prints the command with which a second host joins; tasks continue.
func TestSecondHost(t *testing.T) {
	hosttest.Slow(t, "hosts")
	s := newSite(t)
	layers := []v1.Layer{imagetest.Busybox(t), imagetest.Layer(t, imagetest.Folder("www"), imagetest.File("www/index.html", "hello"))}
	s.serveImages(map[string]v1.Image{ // a web server, and a version of it that fails
		"nginx":      imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}, Cmd: []string{"busybox", "httpd", "-f", "-p", "80", "-h", "/www"}}, layers...),
		"nginx:1.29": imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}, Cmd: []string{"false"}}, layers...),
	})
	first, second := s.addHost(), s.addHost()
	for _, m := range s.hosts {
		m.MustRun("echo resources: cpus:4 >> /etc/troupe/agent.yaml")
	}
	first.enter(installation, "sudo systemctl enable --now troupe-master troupe-agent troupe-marathon")
	first.Await("troupe app run clock --command='while date; do sleep 0.1; done' --cpus=0.1 --mem=32")
	if open := first.MustRun(`awk '$4 == "0A" && $2 !~ /^0100007F:/' /proc/net/tcp; awk '$4 == "0A"' /proc/net/tcp6`); open != "" {
		t.Errorf("open to other hosts: %s", open)
	}
	first.MustRun("useradd ann; su ann -c 'curl -sf 127.0.0.1:5050/slaves && troupe agents && troupe app list && troupe cat clock'")
	// The message with the status can take longer on a busy machine.
	refused := func(m *host, user string) {
		t.Helper()
		m.Await("! output=$(su " + user + " -c 'timeout 3 troupe execute --name=no --command=true' 2>&1) && [[ $output = *40[13]*'join the group troupe'* ]]")
	}
	refused(first, "ann")
	first.MustRun("usermod -aG troupe ann; su ann -c 'troupe execute --name=yes --command=true'")

	// An earlier invite or join was interrupted.
	const interrupted = "echo '# Access from other hosts, set by `troupe invite` or `troupe join`.\nip: 0.0.0.0\nssl_cert_file: /etc/troupe/ssl/host.crt' >> /etc/troupe/agent.yaml"
	first.MustRun(interrupted)

	const process = "pgrep --full '^sh -c while date'"
	before := first.MustRun(process)
	line := strings.TrimPrefix(strings.TrimSpace(first.MustRun("troupe invite")), "sudo ")
	if !strings.HasPrefix(line, "troupe join 10.0.0.1:5050 --token=") {
		t.Fatalf("the invitation is %s", line)
	}
	first.Await(`troupe agents -o json | grep '"hostname": *"10.0.0.1"'`)
	first.Await("troupe cat clock")
	if after := first.MustRun(process); after != before {
		t.Errorf("the task was process %s, and is %s", before, after)
	}

	second.MustRun(interrupted)
	const files = "tail -n +1 /etc/troupe/* 2>&1; systemctl is-active troupe-agent"
	unchanged, _, _ := second.Run(files)
	if output, status, _ := second.Run(line[:len(line)-1]); status == 0 || !strings.Contains(output, "typing error") {
		t.Errorf("an incomplete token: status %d, %s", status, output)
	}
	if now, _, _ := second.Run(files); now != unchanged {
		t.Errorf("the refusal changed the host from\n%s\nto\n%s", unchanged, now)
	}
	second.MustRun(strings.Replace(line, ":5050", "", 1)) // the default port
	if output, status, _ := second.Run("troupe invite"); status == 0 || !strings.Contains(output, "on the host of its master, 10.0.0.1:5050") {
		t.Errorf("an invitation to a host without a master: status %d, %s", status, output)
	}
	for _, m := range s.hosts { // Users who can't change anything can read everything.
		m.MustRun("id bob || useradd bob; su bob -c 'troupe agents && troupe tasks && troupe cat clock' > /dev/null")
		refused(m, "bob")
	}
	const marathon = "curl -s -o /dev/null -w %{http_code} --cacert /etc/troupe/ssl/ca.crt https://10.0.0.1:8443/v2/apps"
	const asHost, asReader = ` --user "$(tr ' ' : < /etc/troupe/credential)"`, ` --user "$(tr ' ' : < /etc/troupe/reader)"`
	for _, request := range []struct{ options, status string }{
		{"", "401"}, {asHost, "200"}, {asReader, "200"}, {asReader + " -X DELETE", "403"},
	} {
		if got := second.MustRun(marathon + request.options); got != request.status {
			t.Errorf("Marathon answers the second host with %s, want %s: %s", got, request.status, request.options)
		}
	}
	second.Await("troupe app list | grep clock && su bob -c 'troupe app list' | grep clock")
	second.MustRun("troupe app scale clock 1")
	first.Await("troupe app scale clock 2 && troupe agents -o json | grep 10.0.0.2")
	for _, m := range s.hosts {
		m.Await(`troupe tasks -o json | jq -e 'map(select(.name == "clock")) | length == 2'`)
		for _, task := range strings.Fields(m.MustRun(`troupe tasks -o json | jq -r '.[] | select(.name == "clock") | .task_id.value'`)) {
			m.Await("troupe cat " + task)
			m.Await("troupe exec " + task + " hostname")
		}
	}

	// A certificate that expires soon is renewed by the next invitation.
	const lasts = "openssl x509 -in /etc/troupe/ssl/host.crt -noout -checkend 100000000"
	first.MustRun("troupe cert --dir=/etc/troupe/ssl --validity=24h host,host1,10.0.0.1,localhost,127.0.0.1 && ! " + lasts)
	first.MustRun("troupe invite && " + lasts)
	for _, m := range s.hosts {
		m.Await(`troupe agents -o json | jq -e 'map(select(.active)) | length == 2' && troupe app list | grep clock`)
	}

	// One instance of an image runs on each host. A bad version leaves them running.
	first.do("troupe app run web --image=nginx --port=80 --instances=2 --cpus=0.1")
	places := strings.Fields(first.MustRun("curl -s 127.0.0.1:8080/v2/apps/web" + asHost + ` | jq -r '.app.tasks[] | "\(.host):\(.ports[0])"' | sort`))
	serves := func(run func(script string) string) {
		t.Helper()
		for i, place := range places {
			if got := run("curl -sf " + place); got != "hello" || !strings.HasPrefix(place, s.hosts[i].address+":") {
				t.Errorf("%s answers %q; the instances are at %v", place, got, places)
			}
		}
	}
	if len(places) != 2 {
		t.Fatalf("the instances are at %v", places)
	}
	serves(second.Await)
	if output, status, _ := first.Run(asUser("troupe app update web --rollback=false --image=nginx:1.29")); status != 6 || !strings.Contains(output, "The 2 old instances still serve.") {
		t.Errorf("a bad update: status %d, %s", status, output)
	}
	serves(second.MustRun)
	first.MustRun("troupe app delete web --force")

	// A revoked host can't do anything with its credentials, but it can join again, here as a master.
	const read = "troupe agents"
	second.MustRun(read)
	if output, status, _ := first.Run("troupe revoke host3"); status == 0 || !strings.Contains(output, "hosts and clients: host2") {
		t.Errorf("an unknown host: status %d, %s", status, output)
	}
	// An agent that is marked as gone stays stopped, also after a restart, until its host joins. The host keeps its principal.
	const stopped = "[ $(systemctl show troupe-agent --property=SubState --value) = dead ]"
	first.MustRun("troupe drain 10.0.0.2 --mark_gone --grace=0secs")
	second.Await(stopped)
	second.MustRun("systemctl restart troupe-agent")
	second.Await(stopped)
	second.MustRun(line + " && grep ^root@host2.troupe /etc/troupe/credential")
	first.MustRun("troupe revoke host2")
	first.Await(`troupe agents -o json | jq -e 'map(select(.active)) | length == 1'`)
	second.Await("! troupe agents && ! su bob -c 'troupe agents' && [ $(" + marathon + asHost + ") = 401 ]")
	if output, status, _ := second.Run("systemctl stop troupe-agent; " + line); status == 0 || !strings.Contains(output, "no invitation") {
		t.Errorf("an invitation from before the revocation: status %d, %s", status, output)
	}
	// The address of the master can be corrected. Only its own host has a name for the new one. The master also accepts
	// the credential of a user, which stays on its host.
	first.IP("address add 10.0.0.3/24 dev eth0")
	first.MustRun("echo 10.0.0.3 host1.example.com host1 >> /etc/hosts")
	first.enter("security", "sudo install --mode=600 /etc/troupe/credential /etc/troupe/credentials")
	first.enter("security", "echo 'ann HER-SECRET' | sudo tee --append /etc/troupe/credentials")
	first.enter("security", "echo 'credentials: /etc/troupe/credentials' | sudo tee --append /etc/troupe/master.yaml")
	first.MustRun("troupe invite --advertise_ip=10.0.0.3")
	second.MustRun("systemctl start troupe-agent")
	joined := second.MustRun(strings.TrimSpace(first.MustRun("troupe invite --master")) + " --again")
	if !strings.Contains(joined, "warning: the host of 10.0.0.3:5050 sets credentials in /etc/troupe/master.yaml") {
		t.Errorf("the host joins without a warning: %s", joined)
	}
	second.MustRun("! grep -r HER-SECRET /etc/troupe")
	for _, m := range s.hosts {
		m.Await("troupe masters | grep 10.0.0.3:5050.*leads && troupe masters | grep 10.0.0.2:5050.*follows")
		m.Await(`troupe agents -o json | jq -e 'map(select(.active)) | length == 2'`)
		m.Await("troupe resolve | grep 10.0.0.3:5050 && troupe app list | grep clock")
	}
	// It runs the schedulers of the first host, whose state has moved to the masters.
	second.MustRun("systemctl is-active troupe-marathon && ! systemctl is-active troupe-chronos")

	// The first master has learned of the second. Without its log, it doesn't create a cluster of its own, even while it is alone.
	first.Await("grep -x 'masters: 10.0.0.2:5050,10.0.0.3:5050' /etc/troupe/master.access.yaml")
	second.MustRun("systemctl stop troupe-master")
	first.MustRun("systemctl stop troupe-master && mv " + workDir + "/quorum /root/ && systemctl start troupe-master")
	first.Await("troupe masters 2>&1 | grep 'waiting for 10.0.0.2:5050'")
	second.MustRun("systemctl start troupe-master")
	first.Await("troupe masters | grep leads && troupe masters | grep follows && troupe app list | grep clock")

	// The new master knows the revoked hosts, and keeps its settings when it invites others. The first agent follows it.
	const settings = "cat /etc/troupe/ssl/revoked /etc/troupe/*.yaml /etc/troupe/reader"
	unchanged = second.MustRun(settings)
	second.MustRun("troupe invite")
	if now := second.MustRun(settings); now != unchanged {
		t.Errorf("an invitation changed the settings of a master from\n%s\nto\n%s", unchanged, now)
	}
	second.MustRun("troupe masters remove 10.0.0.3:5050")
	second.Await(`troupe masters | grep 10.0.0.2:5050.*leads && troupe agents -o json | jq -e 'map(select(.active)) | length == 2'`)
	if after := first.MustRun(process); !strings.Contains(after, strings.TrimSpace(before)) {
		t.Errorf("the task was process %s, and is %s", before, after)
	}
	// So do Marathon and the tools of the first host, without its own master.
	first.MustRun("systemctl stop troupe-master && troupe app scale clock 3 && su bob -c 'troupe agents'")
	first.MustRun("systemctl restart troupe-marathon")
	first.Await("troupe app scale clock 1")

	// The agent of a master's host returns without an invitation.
	second.MustRun("! troupe join --again && troupe drain 10.0.0.2 --mark_gone --grace=0secs")
	second.Await(stopped)
	second.enter(installation, "sudo troupe join --again")
	second.MustRun(`troupe agents -o json | jq -e 'map(select(.active)) | length == 2'`)
}
