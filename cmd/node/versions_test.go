package node

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/api"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cluster/loopback"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/version"
)

// The gate opens when the last server has this version. It stays open while a master is down, also after a failover, and
// closes when that master returns with an earlier version.
func TestUpgradeGate(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	port, err := loopback.FreePorts(3)
	if err != nil {
		t.Fatal(err)
	}
	var addresses []string
	for i := range 3 {
		addresses = append(addresses, fmt.Sprint("127.0.0.1:", port+i))
	}
	masters := map[string]*Node{}
	for _, address := range addresses {
		masters[address] = startBrittle(t, MasterOptions{
			Place: Place{Bind: address}, WorkDir: processtest.TempDir(t), Quorum: &Quorum{Members: addresses, Self: address}})
	}
	startBrittleAgentOf(t, strings.Join(addresses, ","), processtest.TempDir(t), "127.0.0.1:0")
	apps := client.NewInstances(client.Config{Masters: addresses}, "apps", nil)
	defer apps.Close()

	// await runs the checks of the masters' monitors, which store the versions, until these servers are outdated.
	await := func(outdated string) (versions *local.ClusterVersions) {
		t.Helper()
		hosttest.Eventually(t, "outdated servers "+outdated, func() error {
			versions, _, err = apps.Versions("")
			for _, master := range masters {
				master.front.missingServices(t.Context())
			}
			if len(versions.GetServers()) < 3 || versions.UsualAgents != 1 || version.Outdated(versions, version.Floor) != outdated {
				return fmt.Errorf("got %v, %v", versions, err)
			}
			return nil
		})
		return versions
	}
	leader := await("").Servers[0].Address
	// register reports an instance of a framework.
	register := func(framework, reported string, want int) {
		t.Helper()
		call, _ := proto.Marshal(&local.InstanceCall{Call: &local.InstanceCall_Stand{Stand: &local.RegisterInstance{
			Framework: framework, Version: reported, ElectedElsewhere: true,
			Instance: &mesos.MasterInfo{Id: new("id"), Ip: new(uint32(0)), Hostname: new("host"), Port: new(uint32(8080))}}}})
		response, err := http.Post("http://"+leader+"/instances", "application/x-protobuf", bytes.NewReader(call))
		if err != nil || response.StatusCode != want {
			t.Fatal(response, err)
		}
		response.Body.Close()
	}
	for _, framework := range []string{"apps", "chronos", "users-framework"} {
		register(framework, "0.3.0+5", http.StatusForbidden)
	}
	await("apps at host:8080, chronos at host:8080")
	found := masters[leader].front.missingServices(t.Context())
	if found = slices.DeleteFunc(found, func(one *trouble.Trouble) bool { return one.Kind != "version_refused" }); len(found) != 3 {
		t.Errorf("the refused instances have the problems %v", found)
	}
	register("apps", version.Reported(), http.StatusOK)
	register("chronos", "0.4.0+6", http.StatusOK)
	await("")

	masters[leader].Stop()
	delete(masters, leader)
	if versions := await(""); len(versions.Servers) != 5 || versions.Servers[0].Address == leader {
		t.Errorf("after the failover: %v", versions)
	}

	// Earlier versions respond to /health without a version.
	listener, err := net.Listen("tcp", leader)
	if err != nil {
		t.Fatal(err)
	}
	downgraded := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	go downgraded.Serve(listener)
	defer downgraded.Close()
	if found := unfinishedUpgrade(await("master at " + leader)); len(found) != 1 || !strings.Contains(found[0].Text, leader) {
		t.Errorf("the problems are %v", found)
	}
	downgraded.Close()
	await("master at " + leader + " (not responding)")
}

// A request with the current digest waits for the next change.
func TestVersionsAfterChange(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	master := startBrittleMaster(t, processtest.TempDir(t), "127.0.0.1:0")
	apps := client.NewInstances(client.Config{Masters: []string{master.Address()}}, "apps", nil)
	defer apps.Close()
	var digest string
	hosttest.Eventually(t, "get the versions", func() error {
		versions, current, err := apps.Versions("")
		if digest = current; len(versions.GetServers()) == 0 || digest == "" {
			return fmt.Errorf("got %v, the digest %q and %v", versions, digest, err)
		}
		return nil
	})
	began, answered := time.Now(), make(chan struct{})
	go func() {
		defer close(answered)
		versions, next, err := apps.Versions(digest)
		if isLate := time.Since(began) >= calls.DigestWait; !isLate && (next == digest || versions.GetUsualAgents() != 1) {
			t.Errorf("got %v, the digest %q after %q, and %v", versions, next, digest, err)
		}
	}()
	startBrittleAgent(t, master, processtest.TempDir(t))
	<-answered
}

// A master that was added, but hasn't started yet, doesn't close the gate. It counts as soon as it responds or votes.
func TestVersionOfJoiningMaster(t *testing.T) {
	earlier := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer earlier.Close()
	const down = "127.0.0.1:0"
	for _, test := range []struct {
		member *local.QuorumMember
		isOpen bool
	}{
		{&local.QuorumMember{Address: down, Joining: true}, true},
		{&local.QuorumMember{Address: down}, false},
		{&local.QuorumMember{Address: earlier.Listener.Addr().String(), Joining: true}, false},
	} {
		masters := askVersions(t.Context(), api.ToAgents{Client: earlier.Client(), Scheme: "http"}, []*local.QuorumMember{{Leading: true}, test.member})
		if err := version.SplitRecords.Check(&local.ClusterVersions{Servers: masters}); (err == nil) != test.isOpen {
			t.Errorf("%v: %v", test.member, err)
		}
	}
}
