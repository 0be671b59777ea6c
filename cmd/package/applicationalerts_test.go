package main

import (
	"encoding/json"
	"fmt"
	"io"
	"mime/quotedprintable"
	"net"
	"net/http"
	"net/mail"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// The team of TestApplication gets emails and webhooks. Planned work sends nothing. Each fault causes one message within two
// minutes, and one when it is resolved. The test waits for real minutes.
func TestApplicationAlerts(t *testing.T) {
	hosttest.Slow(t, "failures")
	a := newApplication(t)
	a.serveImages(applicationImages(t))
	o := &onCall{application: a}
	o.serveMail()
	o.serveWebhook()
	a.deploy()
	a.step("invite hosts", anyFails, a.invite)
	a.step("add two hosts", anyFails, a.grow)
	a.hosts[0].Await("troupe alert add oncall --email=oncall@example.com --smtp=smtp://10.0.0.254:2525")
	a.hosts[0].do("troupe alert test oncall")
	a.hosts[0].MustRun("troupe alert add pager --webhook=http://10.0.0.254:9000/")
	a.step("update the application, and upgrade the hosts", anyFails, o.doPlannedWork)
	a.step("crash an app, fail a job and fill a disk", anyFails, o.breakWork)
	a.step("switch off a host", anyFails, func() { o.loseHost(a.other(a.leader(a.hosts[0]))) })
	a.step("switch off the leader's host", anyFails, func() { o.loseHost(a.leader(a.hosts[0])) })
}

// announceWithin is the promised time between a fault and its message.
const announceWithin = 2 * time.Minute

// onCall receives the notifications of an application.
type onCall struct {
	*application
	maildir string

	mu    sync.Mutex
	hooks []notification
}

// notification is an email or a request to the webhook. It has a line "STATE: summary" for each new or resolved problem.
type notification struct {
	received time.Time
	text     string
}

func (o *onCall) serveMail() {
	if exec.Command("/usr/bin/python3", "-c", "import aiosmtpd").Run() != nil {
		hosttest.Need(o.t, "python3-aiosmtpd")
	}
	o.maildir = filepath.Join(o.t.TempDir(), "mail")
	server := exec.CommandContext(o.t.Context(), "/usr/bin/python3", "-m", "aiosmtpd", "--nosetuid", "--listen=10.0.0.254:2525", "--class=aiosmtpd.handlers.Mailbox", o.maildir)
	if err := server.Start(); err != nil {
		o.t.Fatal(err)
	}
	o.t.Cleanup(func() { server.Wait() })
}

func (o *onCall) serveWebhook() {
	listener, err := net.Listen("tcp", "10.0.0.254:9000")
	if err != nil {
		o.t.Fatal(err)
	}
	states := map[string]string{} // by fingerprint; a message repeats the alerts that are still firing
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var message struct {
			Alerts []struct {
				Status, Fingerprint string
				Labels, Annotations map[string]string
			}
		}
		if err := json.NewDecoder(r.Body).Decode(&message); err != nil {
			o.t.Error(err)
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		received := notification{received: time.Now()}
		for _, alert := range message.Alerts {
			state := strings.ToUpper(strings.Replace(alert.Status, "firing", alert.Labels["severity"], 1))
			if states[alert.Fingerprint] != state {
				states[alert.Fingerprint] = state
				received.text += state + ": " + alert.Annotations["summary"] + "\n"
			}
		}
		o.hooks = append(o.hooks, received)
	})}
	o.t.Cleanup(func() { server.Close() })
	go server.Serve(listener)
}

// since returns the notifications after a time, by receiver.
func (o *onCall) since(began time.Time) map[string][]notification {
	o.mu.Lock()
	defer o.mu.Unlock()
	all := map[string][]notification{"webhook": slices.Clone(o.hooks), "email": nil}
	paths, _ := filepath.Glob(filepath.Join(o.maildir, "new", "*"))
	for _, path := range paths {
		all["email"] = append(all["email"], o.readMail(path))
	}
	for receiver, list := range all {
		all[receiver] = slices.DeleteFunc(list, func(n notification) bool { return n.received.Before(began) })
	}
	return all
}

func (o *onCall) readMail(path string) notification {
	file, err := os.Open(path)
	if err != nil {
		o.t.Fatal(err)
	}
	defer file.Close()
	message, err := mail.ReadMessage(file)
	if err != nil {
		o.t.Fatal(err)
	}
	body, err := io.ReadAll(quotedprintable.NewReader(message.Body))
	if err != nil {
		o.t.Fatal(err)
	}
	info, _ := file.Stat() // The file is open.
	return notification{info.ModTime(), string(body)}
}

// await waits until both receivers have got a line for each problem, and returns the time of the last one.
func (o *onCall) await(began time.Time, state string, problems []string) (last time.Time) {
	for _, problem := range problems {
		line := regexp.MustCompile("(?:" + state + "): .*" + problem)
		hosttest.Eventually(o.t, "a message with "+line.String(), func() error {
			for receiver, list := range o.since(began) {
				at := slices.IndexFunc(list, func(n notification) bool { return line.MatchString(n.text) })
				if at < 0 {
					return fmt.Errorf("the %s has got %v", receiver, list)
				}
				if list[at].received.After(last) {
					last = list[at].received
				}
			}
			return nil
		})
	}
	return last
}

var headings = regexp.MustCompile("(CRITICAL|WARNING|RESOLVED): .*")

// expect injects a fault, and repairs it when its problems are announced. The receivers must get nothing else.
func (o *onCall) expect(inject, repair func(), problems ...string) {
	began := time.Now()
	inject()
	took := o.await(began, "CRITICAL|WARNING", problems).Sub(began)
	if o.t.Logf("announced after %.0f s", took.Seconds()); took > announceWithin {
		o.t.Errorf("%v were announced after %v, want at most %v", problems, took, announceWithin)
	}
	repair()
	o.await(began, "RESOLVED", problems)
	for receiver, list := range o.since(began) {
		var lines []string
		for _, n := range list {
			o.t.Logf("%s after %.0f s:\n%s", receiver, n.received.Sub(began).Seconds(), n.text)
			lines = append(lines, headings.FindAllString(n.text, -1)...)
			if strings.Contains(n.text, "sesame") {
				o.t.Errorf("the %s has got output of a task", receiver)
			}
		}
		if len(lines) != 2*len(problems) {
			o.t.Errorf("the %s has got %q, want one announcement and one resolution for each of %q", receiver, lines, problems)
		}
	}
}

// doPlannedWork installs the same package again, which restarts the services like an upgrade.
func (o *onCall) doPlannedWork() {
	began := time.Now()
	o.release()
	for _, h := range o.hosts {
		h.MustRun("apt-get install -y --reinstall /home/eve/dist/troupe_*.deb")
		h.awaitOutput("troupe masters", "^"+h.address+":5050 +(follows|leads) ")
		h.await(installation, "troupe agents", "^"+h.address+" +active ")
	}
	ended := time.Now()
	hosttest.Eventually(o.t, "the time in which a message would arrive", func() error {
		if time.Since(ended) < announceWithin {
			return fmt.Errorf("%v have passed", time.Since(ended))
		}
		return nil
	})
	for receiver, list := range o.since(began) {
		if len(list) > 0 {
			o.t.Errorf("the %s has got %v", receiver, list)
		}
	}
}

func (o *onCall) breakWork() {
	h := o.hosts[2]
	define := func(command string) {
		h.MustRun(fmt.Sprintf(`troupe apply --detach --force - <<'END'
id: /lab
apps: [{id: crash, cmd: "echo sesame >&2; %[1]s && exec sleep 9999", cpus: 0.1, mem: 32}]
jobs: [{name: report, command: "echo sesame >&2; %[1]s", schedule: "0 0 1 1 *", cpus: 0.1, mem: 32, retries: 0}]
END
troupe job run report`, command))
	}
	const volumes = workDir + "/volumes"
	o.expect(func() {
		define("false")
		h.MustRun("mkdir -p " + volumes + " && mount -t tmpfs -o size=10m tmpfs " + volumes + " && head -c 9M /dev/zero > " + volumes + "/filler")
	}, func() {
		define("true")
		h.MustRun("umount " + volumes)
	}, "app /lab/crash", "job report", "the disk of "+volumes)
}

func (o *onCall) loseHost(h *host) {
	o.expect(h.PowerOff, func() { o.awaitReturn(h, func() {}) }, "agent "+h.name+" ")
}
