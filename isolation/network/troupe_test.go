package network

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/network/router"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
)

// The filter of a confined container leaves the whole range to the router, whatever its size.
func TestOverlayIsTheRoutersRange(t *testing.T) {
	opened, err := router.Open(router.Options{Dir: t.TempDir(), KeyFile: t.TempDir() + "/key"})
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	opened.Receive(nil, actors.PID{}, &local.ApplyTable{Change: &routing.Change{Range: "10.128.0.0/10"}})
	var options Options
	guard := NewGuard(GuardOptions{NetworkRange: options.Range})
	options.Router = opened
	joined := &mesos.NetworkInfo{Name: new(routing.Name), Groups: []string{"/shop"}}
	order := &local.LaunchContainer{Container: &mesos.ContainerInfo{NetworkInfos: []*mesos.NetworkInfo{joined}}}
	for address, want := range map[string]string{"10.150.0.2": "10.128.0.0/10", "10.108.0.2": "10.108.0.0/14"} {
		c := guard.newGuarded(GuardedContainer{Order: order, Addresses: []netip.Addr{netip.MustParseAddr(address)}}, false)
		if c.overlay.String() != want {
			t.Errorf("%s is in %s, want %s", address, c.overlay, want)
		}
	}
}

// A CNI network named troupe replaces the built-in one, which needs an address from the agent.
func TestConfigurationReplacesTheNetworkTroupe(t *testing.T) {
	hosttest.NeedRoot(t, "to create networks")
	options := Options{ConfigDirs: []string{t.TempDir()}, PluginDirs: []string{networktest.Plugins}}
	isolator, err := NewCNI(processtest.TempDir(t), options)
	if err != nil {
		t.Fatal(err)
	}
	a := containertest.New(t, isolator)
	if _, err := a.Start(join(a.Shell("built-in", "true"), routing.Name)); options.Defines(routing.Name) || err == nil || !strings.Contains(err.Error(), "--network_range") {
		t.Errorf("without an address: %v", err)
	}
	networktest.Bridge(t, options.ConfigDirs[0], routing.Name, 56)
	if out := a.Run(join(a.Shell("configured", addresses), routing.Name)); !options.Defines(routing.Name) || !strings.Contains(out, "eth0 10.56.0.") {
		t.Errorf("the container sees %q", out)
	}
}

// musl uses the first of two options with one name, so the ndots of the host or the agent's flags must not appear.
func TestResolverOptions(t *testing.T) {
	options := Options{DNS: DNS{"": {Nameservers: []string{"192.0.2.1"}, Options: []string{"ndots:5", "timeout:1", "edns0"}}}}
	if got := strings.Join(options.routerResolvers(netip.MustParseAddr("10.108.0.1")).Options, " "); got != "attempts:3 timeout:1 edns0 ndots:0" {
		t.Errorf("the options are %q", got)
	}
}
