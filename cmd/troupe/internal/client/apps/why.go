package apps

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Marathons finds the Marathon instances of a cluster.
type Marathons struct{ service cli.Service }

// DefineMarathons defines the flag of a command that queries a cluster, and Marathon only if the cluster lacks the
// information.
func DefineMarathons(set *flags.Set) Marathons {
	return Marathons{MarathonService.DefineAddress(set)}
}

// In returns the Marathon instances of a cluster, unless the user has named another one.
func (m Marathons) In(cluster *cli.Cluster) Marathons {
	m.service.Cluster = cluster
	return m
}

// Client returns a client of the leading instance.
func (m Marathons) Client() marathonapi.Client { return marathonapi.Of(m.service) }

// places returns the Marathon instances to query. Addresses that frameworks report get no credentials.
func (m Marathons) places(ctx context.Context, leader cli.Endpoint) ([]Marathon, error) {
	if named := m.service.Configured(); named.Address != "" {
		return []Marathon{ClientOf(named)}, nil
	}
	found, err := leader.ServiceURLs(ctx, "marathon")
	if err != nil {
		return nil, err
	}
	var places []Marathon
	for _, address := range found {
		place := MarathonAt(address)
		place.Client = http.DefaultClient // The host's credential would replace the one that the user has chosen.
		places = append(places, place)
	}
	if len(places) == 0 {
		return nil, errors.New("no Marathon among the frameworks; `troupe trouble` shows whether it is disconnected, or set --marathon to its address")
	}
	return places, nil
}

// isUntrusted reports whether a request has failed only because it didn't use the cluster's authority.
func isUntrusted(err error) bool {
	_, is := errors.AsType[*tls.CertificateVerificationError](err)
	return is
}

// Explain returns what an app is waiting for, in the format of the masters' explanations. The error is the reason why
// there is no explanation.
func (m Marathons) Explain(ctx context.Context, leader cli.Endpoint, id string) (*explain.Explanation, error) {
	places, err := m.places(ctx, leader)
	if err != nil {
		return nil, err
	}
	var without []string
	for _, place := range places {
		ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
		explanation, err := explainApp(ctx, place.API, leader, id)
		if err != nil && !cli.IsNotFound(err) && m.service.Configured().Address == "" {
			// Marathon may require a credential. The master forwards requests with the identity of its user.
			through := ClientOf(m.service)
			through.Credential = cli.CredentialFlag{} // It is only for an address that the user has named.
			if forwarded, other := explainApp(ctx, through.API, leader, id); other == nil || cli.IsNotFound(other) || isUntrusted(err) {
				explanation, err = forwarded, other
			}
		}
		cancel()
		if err == nil {
			return explanation, nil
		}
		if IsUnrouted(err) {
			return nil, err
		}
		without = append(without, place.Name()+" reports: "+err.Error())
	}
	return nil, errors.New(strings.Join(without, "; "))
}

// explainApp renders Marathon's diagnosis. It adds what Marathon can't know: the causes of a shortage, the folders of the image, and the
// result of a request from this computer.
func explainApp(ctx context.Context, client marathonapi.Client, leader cli.Endpoint, id string) (*explain.Explanation, error) {
	app, err := AppOrDomain(ctx, client, id)
	if IsUnrouted(err) {
		return nil, err
	} else if err != nil {
		return explainMissing(ctx, client, appid.Absolute(id), err)
	}
	counts := &pb.Diagnosis{Id: app.GetId(), Summary: fmt.Sprintf("%d of %d instances are running.", app.Running, app.GetInstances())}
	e := explanationOf("app", cmp.Or(app.Diagnosis, counts))
	if hosts := app.Diagnosis.GetAllowedHosts(); app.Reason("old_instance") == nil {
		allows := func(host string) bool { return hosts == nil || slices.Contains(hosts.Names, host) }
		demand := preflight.Demand{Role: app.GetRole(), CPUs: app.GetCpus(), Mem: app.GetMem(), Disk: app.GetDisk()}
		preflight.ExplainShortage(ctx, leader, e, demand, allows)
	}
	if app.IsAsleep() { // A visit of its working domains would wake it.
		app.Domains = slices.DeleteFunc(app.Domains, func(d *pb.DomainStatus) bool { return len(d.Problems) == 0 })
	}
	explainDomains(ctx, e, app.Domains)
	e.Summary += app.route
	explainClosedPorts(ctx, e, app.App, leader)
	if problem, advice := EmptiedFolders(ctx, app.App, leader); problem != "" {
		e.Because("image_volume", problem, advice)
	}
	return e, nil
}

func explanationOf(about string, d *pb.Diagnosis) *explain.Explanation {
	e := &explain.Explanation{About: about, ID: d.Id, Name: d.Id, Summary: d.Summary, Reasons: []*explain.Reason{}}
	e.Add(d.Reasons...)
	return e
}

// explainMissing explains a member such as /shop/etcd-1, or a new app that an abort has deleted. Otherwise it returns missing, which is the
// error of the request for an app with that ID.
func explainMissing(ctx context.Context, client marathonapi.Client, id string, missing error) (*explain.Explanation, error) {
	if at := strings.LastIndexByte(id, '-'); at > 0 && cli.IsNotFound(missing) {
		app, _ := client.App(ctx, id[:at], marathonapi.EmbedDiagnosis) // Most IDs with a hyphen aren't members.
		for _, member := range app.Diagnosis.GetMembers() {
			if member.Id == id {
				return explanationOf("member", member), nil
			}
		}
	}
	return explainNotCreated(ctx, client, id, missing)
}

// appOrPod returns an app with its diagnosis and domains, or else the diagnosis of the pod with that ID.
func appOrPod(ctx context.Context, client marathonapi.Client, id string) (marathonapi.App, error) {
	app, err := client.App(ctx, id, marathonapi.EmbedDiagnosis, marathonapi.EmbedDomains)
	if !cli.IsNotFound(err) {
		return app, err
	}
	if pod, other := client.Pod(ctx, id, marathonapi.EmbedDiagnosis); other == nil && pod.Diagnosis != nil {
		return marathonapi.AppOf(&pb.AppStatus{App: &pb.App{Id: &pod.ID}, Diagnosis: pod.Diagnosis}), nil
	}
	return app, err
}

// Reach returns the client for the Marathon instance of a cluster, or an error if the cluster has none.
func Reach(ctx context.Context, m Marathons, leader cli.Endpoint) (marathonapi.Client, error) {
	_, err := m.places(ctx, leader)
	return m.Client(), err
}

// ShownApp is an app with the additional information that `troupe app show` and `troupe why` read.
type ShownApp struct {
	marathonapi.App
	Volumes []marathonapi.Volume `json:"-"` // its named volumes
	OneOffs []string             `json:"-"`
	Ports   shownPorts           `json:"-"`
	route   string               // only for `troupe why URL`
}
