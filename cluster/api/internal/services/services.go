// Package services finds the services, and sends requests to them. A service is a framework, such as Marathon, whose API the master
// provides below /services. Any framework can claim any address and kind, so only the frameworks of --service_principals count.
package services

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/view"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/service"
)

// Directory finds the services in a view.
type Directory struct {
	View   *view.OfMaster
	Access *access.Guard
	// Principals are those of --service_principals.
	Principals []string
	// Transport is a result of NewTransport.
	Transport http.RoundTripper
}

// Service is a connected service, as /services lists it.
type Service struct {
	Name        string `json:"name"`
	Kind        string `json:"kind"`
	Path        string `json:"path"`
	URL         string `json:"url"`
	FrameworkID string `json:"framework_id"`
	principal   string
	registered  float64
}

// KindOf returns the kind of a framework; empty unless it is Marathon, Chronos or the batch queue of the cluster's operators.
func (d *Directory) KindOf(info *mesos.FrameworkInfo) string {
	if isOpen := len(d.Principals) == 0 && !d.Access.IsClosed(); isOpen || slices.Contains(d.Principals, info.GetPrincipal()) {
		return service.ClaimedKind(info)
	}
	return ""
}

// KindByName returns the kind of the service with a name, which may not have subscribed yet.
func (d *Directory) KindByName(name string) string {
	for _, fact := range d.View.RegisteredFrameworks() {
		if fact.Framework.GetName() == name && d.KindOf(fact.Framework) != "" {
			return d.KindOf(fact.Framework)
		}
	}
	return service.FormerKind(name)
}

// Find returns the connected services that the client may use, sorted by name. Of several with the same name,
// only the last one that registered is returned.
func (d *Directory) Find(who rights.Set) []Service {
	found := []Service{}
	for _, fact := range d.View.ConnectedFrameworks() {
		info := fact.GetFramework()
		one := Service{
			Name: info.GetName(), Kind: d.KindOf(info), Path: "/services/" + url.PathEscape(info.GetName()) + "/",
			URL: info.GetWebuiUrl(), FrameworkID: info.GetId().GetValue(), principal: info.GetPrincipal(), registered: max(fact.RegisteredTime, fact.ReregisteredTime),
		}
		if one.URL != "" && slices.Contains(d.Principals, one.principal) && mayUse(who, one.Name, one.Kind) {
			found = append(found, one)
		}
	}
	slices.SortFunc(found, func(a, b Service) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(b.registered, a.registered))
	})
	return slices.CompactFunc(found, func(a, b Service) bool { return a.Name == b.Name })
}

// resolve returns the name of the service that a path means. If no service has the name, and exactly one has it as its kind, the path
// means that service. Disconnected services count, so that clients don't reach another service during a failover.
func (d *Directory) resolve(who rights.Set, name string) string {
	var ofKind []string
	for _, fact := range d.View.RegisteredFrameworks() {
		switch info := fact.Framework; {
		case !slices.Contains(d.Principals, info.GetPrincipal()):
		case info.GetName() == name:
			return name
		case d.KindOf(info) == name && !slices.Contains(ofKind, info.GetName()):
			ofKind = append(ofKind, info.GetName())
		}
	}
	if len(ofKind) == 1 && mayUse(who, ofKind[0], name) { // Other users must not learn its name.
		return ofKind[0]
	}
	return name
}

// mayUse reports whether a user may read from a service. Users who are limited to groups may use only the built-in services, because
// other services don't check groups.
func mayUse(who rights.Set, name, kind string) bool {
	return who.CheckService(name) == nil || who.MayIn(rights.GetEndpoint, "/services/"+name, "/") ||
		kind != "" && who.MaySomewhere(rights.GetEndpoint, "/services/"+name)
}
