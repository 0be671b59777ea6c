package placement

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
)

// define returns the normal form of the app /shop/web with these fields.
func define(t *testing.T, fields string) *pb.App {
	t.Helper()
	request := &pb.AppChange{App: &pb.App{}}
	if err := protojson.Unmarshal([]byte("{"+fields+"}"), request.App); err != nil {
		t.Fatal(err)
	}
	return definition.NewSettings("", "bridge", "").Complete(definition.Change{ID: "/shop/web"}, request, "*")
}

// waiting is a Demand with the same obstacles on all agents.
type waiting struct {
	app       *pb.App
	obstacles []Obstacle
}

func (w waiting) Definition() *pb.App                 { return w.app }
func (w waiting) Has(o Obstacle, _ *mesos.Offer) bool { return slices.Contains(w.obstacles, o) }
func (w waiting) ColdCost(string) int                 { return 0 }

func (w waiting) Allows(at Location) bool {
	return AllowedBy(definition.ConstraintsOf(w.app), at, nil, 1)
}

// offerOf returns an offer with the ports 80 to 83. The host's name is also the agent's ID.
func offerOf(host string, cpus float64) *Offer {
	all := resources.New(values.Scalar("cpus", cpus), values.Scalar("mem", 1024), values.PortsResource([]int32{80, 81, 82, 83}))
	return NewOffer(&mesos.Offer{Hostname: &host, AgentId: &mesos.AgentID{Value: &host}}, "*", all, all)
}

func newPlacer() *Placer {
	p := New(Config{})
	p.Seed("test")
	return p
}

func TestFitReturnsTheFirstReason(t *testing.T) {
	for _, c := range []struct {
		fields    string
		obstacles []Obstacle
		want      Reason
	}{
		{`"cpus": 2`, nil, Suits},
		{`"cpus": 3, "mem": 2000`, nil, InsufficientCpus},
		{`"mem": 2000`, []Obstacle{FullDisk}, InsufficientMemory},
		{`"cpus": 3`, []Obstacle{OtherClaim}, ClaimedAgent},
		{`"cpus": 3`, []Obstacle{MissingNetwork, MissingVolumes}, NoReservation},
		{`"acceptedResourceRoles": ["shop"]`, nil, UnfulfilledRole},
		{`"constraints": [["hostname", "IS", "h2"]]`, []Obstacle{MissingFeature}, UnfulfilledConstraint},
		{`"requirePorts": true, "portDefinitions": [{"port": 80}]`, nil, Suits},
		{`"requirePorts": true, "portDefinitions": [{"port": 90}]`, nil, InsufficientPorts},
	} {
		if _, got := newPlacer().Fit(time.Time{}, waiting{define(t, c.fields), c.obstacles}, offerOf("h1", 2)); got != c.want {
			t.Errorf("%s with %v: got %q, want %q", c.fields, c.obstacles, got.Text(), c.want.Text())
		}
	}
}

func TestChooseSpreadsUntilOffersAreFull(t *testing.T) {
	for name, c := range map[string]struct {
		peers      []Peer
		home, want string
	}{
		"largest first":    {want: "[large small large large]"},
		"home first":       {home: "small", want: "[small large large large]"},
		"away from a peer": {peers: []Peer{{AgentID: "large"}}, want: "[small large large large]"},
		"a peer at home":   {peers: []Peer{{AgentID: "small"}}, home: "small", want: "[large small large large]"},
	} {
		p, left := newPlacer(), NewOffers([]*Offer{offerOf("small", 1), offerOf("large", 3)})
		var tally Tally
		spread := p.NewSpread(waiting{app: define(t, `"cpus": 1`)}, &tally, slices.Values(c.peers))
		var hosts []string
		for range 5 {
			if best, share := p.Choose(time.Time{}, spread, left, Affinity{Home: c.home}); best != nil {
				hosts = append(hosts, best.Offer.GetHostname())
				best.Take(share)
				spread.Add(best.Offer.GetHostname(), LocationOf(best.Offer))
				left.Used(best, false)
			}
		}
		if fmt.Sprint(hosts) != c.want || tally.Unused != 2 || tally.Worst() != InsufficientCpus {
			t.Errorf("%s: got %v, want %s; %d offers were declined, because %s", name, hosts, c.want, tally.Unused, tally.Worst().Text())
		}
	}
}

func TestConstraintsCountOtherInstances(t *testing.T) {
	others := []Location{{Host: "a"}, {Host: "a"}, {Host: "b"}}
	for rule, want := range map[string]string{`"UNIQUE"`: "c", `"MAX_PER", "2"`: "bc", `"GROUP_BY", "2"`: "b", `"UNLIKE", "b|c"`: "a"} {
		constraints, got := definition.ConstraintsOf(define(t, `"constraints": [["hostname", `+rule+`]]`)), ""
		for _, host := range []string{"a", "b", "c"} {
			got += values.IfText(AllowedBy(constraints, Location{Host: host}, others, 4), host)
		}
		if got != want {
			t.Errorf("%s allows the hosts %q, want %q", rule, got, want)
		}
	}
}

func TestConstraintsMatchBothNamesOfAHost(t *testing.T) {
	at := Location{Host: "10.0.0.4", Attributes: []*mesos.Attribute{{Name: new(routing.NameAttribute), Text: &mesos.Value_Text{Value: new("host4")}}}}
	for _, operator := range []string{"IS", "CLUSTER", "LIKE", "UNLIKE"} {
		for name, matches := range map[string]bool{"10.0.0.4": true, "host4": true, "host5": false} {
			constraints := definition.ConstraintsOf(define(t, fmt.Sprintf(`"constraints": [["@hostname", %q, %q]]`, operator, name)))
			if got := AllowedBy(constraints, at, nil, 1); got != (matches != (operator == "UNLIKE")) {
				t.Errorf("%s %s: got %t", operator, name, got)
			}
		}
	}
}

func TestVictimsHaveLowPrioritiesAndAreFew(t *testing.T) {
	small, large := define(t, `"cpus": 1`), define(t, `"cpus": 2`)
	database := define(t, `"cpus": 2, "container": {"volumes": [{"containerPath": "/data", "persistent": {"name": "data"}}]}`)
	search := newPlacer().NewPreemption(large, 5)
	for _, o := range []Occupant{
		{TaskID: "higher", AgentID: "a", Definition: large, Priority: 1},
		{TaskID: "one", AgentID: "b", Definition: small},
		{TaskID: "two", AgentID: "b", Definition: small},
		{TaskID: "spared", AgentID: "c", Definition: small},
		{TaskID: "enough", AgentID: "c", Definition: large},
		{TaskID: "equal", AgentID: "d", Definition: large, Priority: 5},
		{TaskID: "database", AgentID: "e", Definition: database},
		{TaskID: "excluded", AgentID: "f", Definition: large},
	} {
		search.Add(o)
	}
	var got [][]string
	for _, e := range search.Rank(func(id string) Vacancy { return Vacancy{Excluded: id == "f"} }, nil) {
		got = append(got, e.Victims())
	}
	if want := "[[enough] [one two] [higher]]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}
