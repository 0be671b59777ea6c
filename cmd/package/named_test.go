package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// cartsExample is an absolute path, because tests that build packages change the directory.
var cartsExample, _ = filepath.Abs("../examples/carts")

// A deployer applies the example carts on a new host, which two others join. Customers add items throughout. After each step, every cart
// contains its confirmed items once, and no refused one. The database, the scheduler and the web app stay on the first host.
func TestNamedActors(t *testing.T) {
	hosttest.Slow(t, "frameworks")
	s := &cartShop{site: newSite(t)}
	s.client = &http.Client{Transport: &http.Transport{DialContext: s.Dial, MaxIdleConnsPerHost: customers}}
	s.serveImages(map[string]v1.Image{
		"postgres:17": applicationImages(t)["postgres"], "carts:1": cartsImage(t, "1", "/carts"), "carts:2": cartsImage(t, "2", "/carts"),
		// Its scheduler works, but starts the workers from a path that they don't have.
		"carts:broken": cartsImage(t, "3", "sh", "-c", "cp /carts /state/carts && exec /state/carts"),
	})
	first := s.addHost()
	first.MustRun("systemctl enable --now troupe-master troupe-agent troupe-marathon")
	first.awaitOutput("troupe app list", "^")
	first.putFolder(cartsExample, "/home/eve/shop")
	first.do("umask 077; troupe token create ann --deployer=/shop > ann.credential")
	defer func() {
		if t.Failed() {
			state, _, _ := first.Run(`for command in 'tasks --all' 'actors carts' 'app logs --tail=30 --group shop'; do timeout 10 troupe $command; done`)
			t.Log(state)
		}
	}()
	first.do(applyCarts("carts:1"))
	s.awaitShards(1)
	hosttest.Eventually(t, "the web app responds", func() error { _, err := s.items(0); return err })
	defer s.startCustomers()()

	s.step("add two hosts", false, func() {
		command := first.MustRun("troupe invite 2> /dev/null")
		for range 2 {
			s.addHost().MustRun(asUser(command))
		}
		s.awaitShards(3)
	})
	s.step("update to a broken image", false, func() {
		former := s.awaitShards(3)
		output := first.do(applyCarts("carts:broken") + ` 2>&1; echo "status $?"`)
		if t.Log(output); strings.Contains(output, "status 0") || !strings.Contains(output, "times: its task worker-") {
			t.Errorf("apply hasn't reported the failing workers")
		}
		if now := s.awaitShards(3); !slices.Equal(now, former) {
			t.Errorf("the workers are %v, and were %v", now, former)
		}
	})
	s.step("update the image", false, func() {
		former := s.awaitShards(3)
		first.do(applyCarts("carts:2"))
		running := first.MustRun("troupe tasks")
		if slices.ContainsFunc(former, func(id string) bool { return strings.Contains(running, id) }) {
			t.Errorf("apply has ended before the workers %v:\n%s", former, running)
		}
		s.awaitShards(3)
	})
	s.step("freeze the scheduler", true, func() {
		var frozen string
		for _, h := range s.hosts {
			frozen += h.MustRun(freezeScheduler)
		}
		if frozen = strings.TrimSpace(frozen); frozen == "" {
			t.Fatal("no host runs the scheduler")
		}
		hosttest.Eventually(t, "its task is replaced", func() error {
			if running := first.MustRun("troupe tasks -o json"); strings.Contains(running, frozen) {
				return errors.New("it still runs")
			}
			return nil
		})
		s.awaitShards(3)
	})
	s.step("delete the service, and apply it again", true, func() {
		first.do("MESOS_CREDENTIAL=~/ann.credential troupe app delete --yes /shop/carts")
		hosttest.Eventually(t, "the workers have ended", func() error {
			if running := first.MustRun("troupe tasks"); strings.Contains(running, "worker-") {
				return errors.New(running)
			}
			return nil
		})
		first.do(applyCarts("carts:2"))
		s.awaitShards(3)
	})
	second, third := s.hosts[1], s.hosts[2]
	s.step("partition a host", true, func() { (&database{}).partition(second) })
	s.step("reconnect it", true, func() {
		second.RunInNetwork("nft delete table ip partition")
		s.awaitShards(3)
	})
	signalThird := func(signal syscall.Signal) { // Its kernel keeps the connections open.
		for _, pid := range append([]int{third.PID()}, process.Descendants(third.PID())...) {
			syscall.Kill(pid, signal) // It may have exited.
		}
	}
	s.step("freeze a host, while no master leads", true, func() {
		first.MustRun("systemctl stop troupe-master")
		signalThird(syscall.SIGSTOP)
	})
	s.step("thaw it", true, func() {
		signalThird(syscall.SIGCONT)
		first.MustRun("systemctl start troupe-master")
		s.awaitShards(3)
	})
	s.step("lose a host", true, second.PowerOff)
}

// freezeScheduler stops the process of the scheduler if a host has it, and prints the ID of its task.
const freezeScheduler = `for pid in $(pgrep -x carts); do
	if grep -qzx MARATHON_APP_ID=/shop/carts /proc/$pid/environ; then
		kill -STOP $pid
		tr '\0' '\n' < /proc/$pid/environ | sed -n 's/^MESOS_TASK_ID=//p'
	fi
done`

func cartsImage(t *testing.T, version string, command ...string) v1.Image {
	path, err := processtest.Build(t.Context(), t.TempDir(), "cmd/examples/carts")
	program, unread := os.ReadFile(path)
	if err := errors.Join(err, unread); err != nil {
		t.Fatal(err)
	}
	file := imagetest.File("carts", string(program))
	file.Mode = 0o755
	config := v1.Config{Env: []string{"PATH=/bin", "VERSION=" + version}, Cmd: command}
	return imagetest.Image(t, config, imagetest.Busybox(t), imagetest.Layer(t, file))
}

// customers is large enough that each host has some of their carts.
const customers = 40

type cartShop struct {
	*site
	client *http.Client

	mu        sync.Mutex
	additions [customers][]addition // The index is the item.
}

// addition is a finished request to add an item.
type addition struct {
	began, ended time.Time
	status       int // 0 without a response
}

// applyCarts returns the command that deploys the example's file, with images instead of builds.
func applyCarts(image string) string {
	return `cd shop && echo 'services: {carts: {build: !reset null, image: "` + image + `"}, web: {build: !reset null, image: "carts:1"}}' > images.yaml &&
		DB_PASSWORD=sesame MESOS_CREDENTIAL=~/ann.credential troupe apply compose.yaml images.yaml`
}

// awaitShards waits until each of this number of executors has shards, and returns their IDs.
func (s *cartShop) awaitShards(count int) (executors []string) {
	s.t.Helper()
	owner := regexp.MustCompile(`Counters of executor (\S+) .* named/shards=[1-9]`)
	hosttest.Eventually(s.t, fmt.Sprint(count, " executors have shards"), func() error {
		output, _, err := s.hosts[0].Run("troupe actors carts")
		executors = nil
		for _, match := range owner.FindAllStringSubmatch(output, -1) {
			executors = append(executors, match[1])
		}
		if len(executors) != count {
			return errors.Join(err, errors.New(output))
		}
		return nil
	})
	return slices.Sorted(slices.Values(executors))
}

func (s *cartShop) url(customer int) string {
	return fmt.Sprint("http://10.0.0.1:31080/carts/customer-", customer)
}

func (s *cartShop) startCustomers() (stop func()) {
	done := make(chan struct{})
	var running sync.WaitGroup
	for customer := range customers {
		running.Go(func() {
			pace := time.NewTicker(500 * time.Millisecond)
			defer pace.Stop()
			for item := 0; ; item++ {
				select {
				case <-done:
					return
				case <-pace.C:
				}
				added := addition{began: time.Now()}
				if response, err := s.client.Post(fmt.Sprint(s.url(customer), "/items/", item), "", nil); err == nil {
					io.Copy(io.Discard, response.Body)
					response.Body.Close()
					added.status = response.StatusCode
				}
				added.ended = time.Now()
				s.mu.Lock()
				s.additions[customer] = append(s.additions[customer], added)
				s.mu.Unlock()
			}
		})
	}
	return func() { close(done); running.Wait() }
}

func (s *cartShop) finished(customer int) []addition {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.additions[customer])
}

// items counts how often a cart contains each item.
func (s *cartShop) items(customer int) (map[string]int, error) {
	response, err := s.client.Get(s.url(customer))
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	var cart struct{ Items []string }
	if err != nil || response.StatusCode != http.StatusOK || json.Unmarshal(body, &cart) != nil {
		return nil, fmt.Errorf("%s: %s: %v", response.Status, body, err)
	}
	counts := map[string]int{}
	for _, item := range cart.Items {
		counts[item]++
	}
	return counts, nil
}

// step runs a part of the test, waits until all carts respond, and checks them.
func (s *cartShop) step(name string, mayFail bool, run func()) {
	s.t.Helper()
	began := time.Now()
	run()
	ran, responded := time.Now(), time.Now()
	var confirmed, failed int
	for customer := range customers {
		hosttest.Eventually(s.t, name+": each cart confirms an item", func() error {
			additions := s.finished(customer)
			at := slices.IndexFunc(additions, func(a addition) bool { return a.began.After(ran) && a.status == http.StatusOK })
			if at < 0 {
				return fmt.Errorf("the last requests of customer %d: %v", customer, additions[max(0, len(additions)-3):])
			}
			if additions[at].ended.After(responded) {
				responded = additions[at].ended
			}
			return nil
		})
	}
	for customer := range customers {
		additions := s.finished(customer)
		var counts map[string]int
		hosttest.Eventually(s.t, name+": the cart responds", func() (err error) { counts, err = s.items(customer); return err })
		for item, added := range additions {
			count, isConfirmed := counts[fmt.Sprint(item)], added.status == http.StatusOK
			isLost, isUnwanted := isConfirmed && count == 0, added.status == http.StatusServiceUnavailable && count > 0
			if count > 1 || isLost || isUnwanted {
				s.t.Fatalf("%s: cart %d has item %d %d times, after the status %d", name, customer, item, count, added.status)
			}
			if isConfirmed {
				confirmed++
			} else if added.began.After(began) {
				failed++
			}
		}
	}
	s.t.Logf("%s: all names responded %.1f s later; %d requests failed; %d items are confirmed", name, responded.Sub(ran).Seconds(), failed, confirmed)
	if failed > 0 && !mayFail {
		s.t.Errorf("%s: %d requests failed", name, failed)
	}
}
