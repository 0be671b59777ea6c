package marathon_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/version"
)

// authors changes services of Compose as an admin of /, or as a deployer of /shop and /blog.
type authors struct{ *world }

var (
	anAdmin   = &local.Caller{Principal: "ann"}
	aDeployer = &local.Caller{Principal: "ci", Rights: rights.Levels(map[string]rights.Level{"/shop": rights.Deployer, "/blog": rights.Deployer})}
)

func upgradedCluster() *local.ClusterVersions {
	now := version.Reported()
	return &local.ClusterVersions{Servers: []*local.ServerVersion{{Name: "master", Version: now}}, UsualVersion: now, UsualAgents: 1}
}

func newAuthors(t *testing.T, versions *local.ClusterVersions) authors {
	w := &world{t: t, kept: map[string][]byte{}}
	w.start(false)
	w.receive(client, versions)
	return authors{w}
}

// send returns the refusal of a change as text; empty if it is accepted.
func (a authors) send(who *local.Caller, change *pb.AppChange) string {
	a.see(a.rt.Advance(time.Second))
	a.out.Reset()
	a.caller = who
	a.receive(client, &pb.ChangeApps{Changes: []*pb.AppChange{change}, Force: true})
	a.caller = nil
	if !strings.Contains(a.out.String(), "marathon.Refused") {
		return ""
	}
	refused := lastSent[*pb.Refused](a.world)
	return fmt.Sprint(refused.Message, refused.Details)
}

// service returns a stopped service with further members of the app and of its container, in JSON. The label makes each one a change.
func (a authors) service(id, fields, container string) *pb.AppChange {
	text := fmt.Sprintf(`{"id": %q, "instances": 0, "cpus": 0.1, "mem": 16, "labels": {"TROUPE_COMPOSE": "3", "at": "%v"}, %s
		"container": {%s "docker": {"image": "web"}}}`, id, a.rt.Now(), fields, container)
	app := &pb.App{}
	if err := protojson.Unmarshal([]byte(text), app); err != nil {
		a.t.Fatal(err)
	}
	if app.Networks == nil {
		app.Networks = []*pb.Network{{Mode: new("container/bridge")}}
	}
	return &pb.AppChange{Kind: pb.AppChange_PUT, Whole: true, App: app, Fields: []string{"container.portMappings"}}
}

func (a authors) accepts(who *local.Caller, change *pb.AppChange) {
	a.t.Helper()
	if refusal := a.send(who, change); refusal != "" {
		a.t.Fatalf("the change by %s is refused: %s", who.Principal, refusal)
	}
}

func (a authors) refuses(who *local.Caller, change *pb.AppChange, want string) {
	a.t.Helper()
	if refusal := a.send(who, change); !strings.Contains(refusal, want) {
		a.t.Fatalf("the change by %s has the refusal %q, want %q", who.Principal, refusal, want)
	}
}

func (a authors) stored(id string) *pb.App {
	a.receive(client, &pb.FindApps{Id: id})
	return lastSent[*pb.AppsFound](a.world).Apps[0].App
}

func (a authors) expectConfined(id string, want bool) {
	a.t.Helper()
	if got := a.stored(id).GetConfined(); got != want {
		a.t.Fatalf("%s is confined: %t, want %t", id, got, want)
	}
}

func deletion(id string) *pb.AppChange {
	return &pb.AppChange{Kind: pb.AppChange_DELETE, App: &pb.App{Id: &id}}
}

const (
	hostFolder = `"volumes": [{"hostPath": "/srv", "containerPath": "/srv", "mode": "RO"}],`
	sftpPort   = `"portMappings": [{"containerPort": 22, "hostPort": 2222}],`
)

func TestNewServiceIsConfinedIfItCanBe(t *testing.T) {
	for name, test := range map[string]struct {
		fields, container string
		app               func(*pb.App)
		cluster           func(*local.ClusterVersions)
		want              bool
	}{
		"ordinary":           {want: true},
		"fixed port":         {container: sftpPort, want: true},
		"shared network":     {fields: `"networks": [{"name": "troupe", "labels": {"groups": "/proxy"}}],`, want: true},
		"on request":         {fields: `"confined": false,`},
		"path of the host":   {container: hostFolder},
		"network of host":    {fields: `"networks": [{"mode": "host"}],`},
		"priority":           {fields: `"priority": 1,`},
		"secret of the root": {fields: `"secrets": {"a": {"source": "token"}},`},
		"no reservation":     {app: func(app *pb.App) { app.Mem = new(0.5) }},
		"loopback registry":  {app: func(app *pb.App) { app.Container.Docker.Image = new("localhost:5000/web") }},
		"not from Compose":   {app: func(app *pb.App) { app.Labels = nil }},
		"unsuitable agent":   {cluster: func(v *local.ClusterVersions) { v.LimitedConfinement = true }},
		"unknown agents":     {cluster: func(v *local.ClusterVersions) { v.UsualAgents = 0 }},
		"during the upgrade": {cluster: func(v *local.ClusterVersions) { v.Servers[0].Version = "0.4.0+6" }},
	} {
		t.Run(name, func(t *testing.T) {
			versions := upgradedCluster()
			if test.cluster != nil {
				test.cluster(versions)
			}
			a := newAuthors(t, versions)
			change := a.service("/shop/web", test.fields, test.container)
			if test.app != nil {
				test.app(change.App)
			}
			a.accepts(anAdmin, change)
			a.expectConfined("/shop/web", test.want)

			first := a.stored("/shop/web").GetVersion()
			for _, who := range []*local.Caller{anAdmin, aDeployer} {
				if test.fields != `"confined": false,` {
					a.accepts(who, change)
				}
			}
			if a.stored("/shop/web").GetVersion() != first {
				t.Error("the same definition has changed the service")
			}
		})
	}
}

func TestAdminAddsPrivilegeUnlessDeployerHasChangedService(t *testing.T) {
	a := newAuthors(t, upgradedCluster())
	a.accepts(anAdmin, a.service("/shop/web", "", ""))
	a.refuses(aDeployer, a.service("/shop/web", "", hostFolder), "path of the host")
	a.accepts(anAdmin, a.service("/shop/web", "", hostFolder))
	a.expectConfined("/shop/web", false)
	a.refuses(aDeployer, a.service("/shop/web", "", hostFolder), "path of the host")
	a.accepts(anAdmin, a.service("/shop/web", "", ""))
	a.expectConfined("/shop/web", false)

	a.accepts(aDeployer, a.service("/shop/web", "", ""))
	a.refuses(anAdmin, a.service("/shop/web", "", hostFolder), "path of the host")
	a.accepts(anAdmin, a.service("/shop/web", `"confined": false,`, hostFolder))
}

func TestPortBelongsToGroupUntilAdminTakesItBack(t *testing.T) {
	const foreign = "doesn't belong to /"
	for name, port := range map[string]string{"host": sftpPort, "service": `"portMappings": [{"containerPort": 22, "servicePort": 2222}],`} {
		for _, first := range []string{"", `"confined": false,`} {
			t.Run(name+first, func(t *testing.T) {
				a := newAuthors(t, upgradedCluster())
				a.refuses(aDeployer, a.service("/shop/sftp", "", port), foreign)
				a.accepts(anAdmin, a.service("/shop/sftp", first, port))
				a.accepts(aDeployer, a.service("/shop/sftp", "", port))
				a.expectConfined("/shop/sftp", true)
				a.refuses(aDeployer, a.service("/blog/sftp", "", port), foreign)
				a.refuses(aDeployer, a.service("/shop/preview/sftp", "", port), foreign)

				a.accepts(aDeployer, a.service("/shop/sftp", "", ""))
				a.accepts(aDeployer, deletion("/shop/sftp"))
				a.start(true)
				a.receive(client, upgradedCluster())
				a.accepts(aDeployer, a.service("/shop/files", "", port))

				a.accepts(anAdmin, a.service("/shop/files", "", ""))
				a.refuses(aDeployer, a.service("/shop/files", "", port), foreign)
				a.refuses(aDeployer, a.service("/shop/sftp", "", port), foreign)

				a.accepts(anAdmin, a.service("/shop/files", "", port))
				a.accepts(anAdmin, deletion("/shop/files"))
				a.refuses(aDeployer, a.service("/shop/files", "", port), foreign)
			})
		}
	}
}

func TestDeployerDoesNotWidenPort(t *testing.T) {
	a := newAuthors(t, upgradedCluster())
	port := func(more string) *pb.AppChange {
		return a.service("/shop/db", "", `"portMappings": [{"containerPort": 53, "hostPort": 53, `+more+`}],`)
	}
	a.accepts(anAdmin, port(`"hostIp": "127.0.0.1"`))
	a.refuses(aDeployer, port(`"protocol": "tcp"`), "the port 53/tcp doesn't belong to /shop")
	a.refuses(aDeployer, port(`"hostIp": "127.0.0.1", "protocol": "udp,tcp"`), "the port 53/udp at 127.0.0.1 doesn't belong to /shop")
	a.accepts(anAdmin, port(`"protocol": "tcp"`))
	a.accepts(aDeployer, port(`"hostIp": "127.0.0.1"`))
}

func TestNetworkBelongsToGroupUntilAdminTakesItBack(t *testing.T) {
	const shared, forbidden = `"networks": [{"name": "troupe", "labels": {"groups": "/proxy"}}],`, "can't join the network group /proxy"
	a := newAuthors(t, upgradedCluster())
	for _, id := range []string{"/edge/router", "/edge/cache", "/wiki/app", "/shop/web"} {
		a.accepts(anAdmin, a.service(id, shared, ""))
	}
	a.accepts(aDeployer, a.service("/shop/web", shared, ""))
	a.accepts(aDeployer, a.service("/shop/api", shared, ""))
	a.refuses(aDeployer, a.service("/blog/site", shared, ""), forbidden)
	a.refuses(aDeployer, a.service("/shop/cache", shared, ""), forbidden) // /wiki/app means /edge/cache.
	a.refuses(aDeployer, a.service("/shop/example.com", shared, ""), forbidden)

	a.accepts(aDeployer, deletion("/shop/api"))
	a.accepts(anAdmin, a.service("/shop/web", "", ""))
	a.refuses(aDeployer, a.service("/shop/web", shared, ""), forbidden)
}
