package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/calls"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// Cluster is the cluster in which a command finds services such as Marathon, so that one address or context is enough.
type Cluster struct {
	set    *flags.Set // can contain the address of a service
	master MasterFlags
	access AccessFlags
	leader *Endpoint // if the command has already found it
	// patience is the time to wait for a service that isn't registered, because it may have been started a moment ago.
	patience time.Duration

	mu     sync.Mutex
	places map[string]place // by the names of services
	// searches contains a *sync.Mutex for each name, so that the search for one service doesn't delay that for another.
	searches sync.Map
	used     sync.Map // names of services that have answered
}

// place is where a service was found.
type place struct {
	address string // empty if there is no cluster
	// client authenticates to the master, which forwards the requests. If it is nil, the address is that of the service.
	client *http.Client
	// isClaimed means that the address comes from the framework. Any framework can claim one.
	isClaimed bool
}

// DefineCluster defines the flags that select the cluster for a command whose --credential can belong to a service. If
// the masters don't accept it, the credentials for the cluster are those of its context, or in environment variables.
func DefineCluster(set *flags.Set) *Cluster {
	own := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
	c := &Cluster{set: set, master: DefineMasterFlags(own), access: DefineAccessFlags(own), patience: 5 * time.Second}
	own.VisitAll(func(flag *pflag.Flag) {
		if flag.Name != "credential" {
			set.AddFlag(flag)
		}
	})
	for _, service := range []string{"marathon", "chronos"} { // A context can contain their addresses.
		if flag := set.Lookup(service); flag != nil {
			own.AddFlag(flag)
		}
	}
	return c
}

// ClusterOf returns the cluster of a command that has the flags for it.
func ClusterOf(set *flags.Set, master MasterFlags, way AccessFlags) *Cluster {
	return &Cluster{set: set, master: master, access: way}
}

// IsNamed reports whether the command line names a context. Environment variables with addresses of services then don't
// apply.
func (c *Cluster) IsNamed() bool { return c != nil && c.set != nil && c.set.Changed("context") }

// hostCluster returns the path of HostClusterFile.
func (c *Cluster) hostCluster() string {
	if c == nil {
		return HostClusterFile
	}
	return cmp.Or(c.master.hostCluster, HostClusterFile)
}

// hasGivenCredential reports whether the user has given a credential for the cluster.
func (c *Cluster) hasGivenCredential() bool {
	if c == nil || c.master.defaultCredential == nil || *c.master.defaultCredential {
		return false
	}
	needed, err := needsDefault(c.access.set)
	return !needed && err == nil
}

// credentialOr returns the credential that the user has given for the cluster, or else the one in a file of this host.
func (c *Cluster) credentialOr(file string) (*access.Credential, error) {
	given := CredentialFlag{path: new(os.Getenv(credentialVariable)), fallback: true}
	if c != nil && c.access.set != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		if *c.master.defaultCredential {
			return hostCredential(file), nil
		}
		given = c.access.credential
		if _, inAddress := cutLogin(os.Getenv(masterVariable)); inAddress { // With the address of the service, nothing has read it.
			if _, err := c.master.Find(); err != nil {
				return nil, err
			}
		}
	}
	if needed, err := needsDefault(given.set); needed || err != nil {
		return hostCredential(file), err
	}
	credential, err := given.Read()
	if err != nil {
		return nil, UsageError{Err: err}
	}
	return credential, nil
}

// located returns the address of a service that was already found.
func (c *Cluster) located(name string) string {
	if c == nil {
		return ""
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.places[name].address
}

// find returns the place of a service in the context or, otherwise, in the cluster.
func (c *Cluster) find(ctx context.Context, name string) (place, error) {
	searching, _ := c.searches.LoadOrStore(name, &sync.Mutex{})
	searching.(*sync.Mutex).Lock()
	defer searching.(*sync.Mutex).Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if at, known := c.places[name]; known {
		return at, nil
	}
	at, err := c.search(ctx, name)
	if err != nil {
		return place{}, fmt.Errorf("find %s: %w", name, err)
	}
	if c.places == nil {
		c.places = map[string]place{}
	}
	c.places[name] = at
	return at, nil
}

// forget makes the next request find a service again after a connection has failed, which can be that to the leading
// master.
func (c *Cluster) forget(name string) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.places, name)
	if c.leader != nil {
		c.leader.leading.failed()
	}
}

// Leader returns the leading master. It is nil if neither the user nor this host has configured a cluster.
func (c *Cluster) Leader(ctx context.Context) (*Endpoint, error) {
	if c == nil {
		return nil, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.detect(ctx, false)
}

// detect returns the leading master. With orDefault, this can also be one at the default address.
func (c *Cluster) detect(ctx context.Context, orDefault bool) (*Endpoint, error) {
	if c.leader != nil {
		return c.leader, nil
	}
	if _, err := c.master.Find(); err != nil {
		return nil, err
	}
	if !c.master.Configured() && (!orDefault || !answers(ctx, masterDefault)) {
		return nil, nil
	}
	leader, err := c.master.Leader(ctx, c.access)
	if err != nil {
		return nil, err
	}
	leader = c.withGivenCredential(ctx, leader)
	c.leader = &leader
	return c.leader, nil
}

// withGivenCredential returns the leader with the credential of the command's --credential, if the leader knows that credential. The
// masters don't know the credentials of services. An expired token counts as known, so that the command reports the expiry.
func (c *Cluster) withGivenCredential(ctx context.Context, leader Endpoint) Endpoint {
	_, _, inAddress := c.access.set.Login()
	if usesFlag := c.access.set == c.set; usesFlag || inAddress && !*c.master.defaultCredential || !c.set.Changed("credential") {
		return leader
	}
	credential, err := CredentialFlag{path: new(c.set.Lookup("credential").Value.String())}.Read()
	if err != nil || credential == nil { // The request to the service reports the error.
		return leader
	}
	given, plain := leader, *leader.Client
	if other, hasOther := plain.Transport.(credentialTransport); hasOther {
		plain.Transport = other.through
	}
	given.Client = WithCredential(&plain, credential)
	var session struct{ Principal string }
	if err := given.Get(ctx, "/session", &session); err != nil {
		return leader
	}
	if session.Principal == "" && rest.CodeOf(given.Get(ctx, "/rights", &struct{}{})) != calls.CodeTokenExpired {
		return leader
	}
	return given
}

// search is called with c.mu held, and releases it while it queries the leader.
func (c *Cluster) search(ctx context.Context, name string) (place, error) {
	if c.leader == nil {
		if _, err := c.master.Find(); err != nil {
			return place{}, err
		}
		if flag := c.set.Lookup(name); flag != nil && flag.Value.String() != "" { // from the context
			return place{address: flag.Value.String()}, nil
		}
	}
	found, err := c.detect(ctx, true)
	if found == nil {
		return place{}, err
	}
	leader := *found
	if leader.leading != nil {
		if leader.Address, err = leader.leading.current(ctx); err != nil {
			return place{}, err
		}
	}
	c.mu.Unlock()
	defer c.mu.Lock()
	for began := time.Now(); ; {
		at, err := leader.service(ctx, name)
		if !IsNotFound(err) {
			return at, err
		}
		timeout, pause := c.patience, c.patience/10
		if leader.awaitsFramework(ctx, name) {
			timeout, pause = FailoverTime, ToolTimeout/10
			err = withStatus(StatusUnreachable, fmt.Errorf("%s has not registered again since the master failover; wait a minute, or see `troupe trouble`", name))
		}
		if time.Since(began) > timeout || !sleep.For(ctx, pause) {
			return at, err
		}
	}
}

// awaitsFramework reports whether the master has just been elected, and a framework from its registry is still missing. Its
// leading instance may have been on the host of the former master.
func (e Endpoint) awaitsFramework(ctx context.Context, name string) bool {
	master, err := e.MasterCall(ctx, masterv1.Call_GET_MASTER)
	if elected := time.Unix(int64(master.GetGetMaster().GetElectedTime()), 0); err != nil || time.Since(elected) > 2*FailoverTime {
		return false
	}
	listed, _ := e.MasterCall(ctx, masterv1.Call_GET_FRAMEWORKS) // After an error, none is listed.
	return slices.ContainsFunc(frameworksFor(name, listed), (*masterv1.Response_GetFrameworks_Framework).GetRecovered)
}

// service returns the place of a service that is registered with the master.
func (e Endpoint) service(ctx context.Context, name string) (place, error) {
	path := e.servicePath(ctx, name)
	var found []string
	if path == "" {
		var err error
		if found, err = e.ServiceURLs(ctx, name); err != nil {
			return place{}, err
		}
		if len(found) > 0 { // It may have registered only now.
			path = e.servicePath(ctx, name)
		}
	}
	switch {
	case path != "":
		return place{address: e.Scheme + "://" + e.Address + path, client: e.Client}, nil
	case len(found) == 0:
		return place{}, NotFound(fmt.Errorf("the cluster at %s has no active framework named %s; start it, or set --%[2]s to its address", e.Address, name))
	case len(found) > 1:
		return place{}, fmt.Errorf("the cluster has several frameworks named %s; set --%[1]s to the address of one: %s", name, Printable(strings.Join(found, ", ")))
	}
	return place{address: found[0], isClaimed: true}, nil
}

// servicePath returns the path below which the master forwards requests to a service; empty if it doesn't, like Mesos.
func (e Endpoint) servicePath(ctx context.Context, kind string) string {
	type listed struct{ Name, Kind, Path string }
	var answer struct{ Services []listed }
	if err := e.Get(ctx, "/services", &answer); err != nil {
		return ""
	}
	found := slices.DeleteFunc(answer.Services, func(one listed) bool { return one.Kind != kind })
	hasOtherName := func(one listed) bool { return one.Name != "" && !isNamed(one.Name, kind) }
	if slices.ContainsFunc(found, hasOtherName) {
		frameworks, err := e.MasterCall(ctx, masterv1.Call_GET_FRAMEWORKS)
		chosen := frameworksFor(kind, frameworks)
		if err != nil || len(chosen) > 0 && isNamed(chosen[0].GetFrameworkInfo().GetName(), kind) || slices.ContainsFunc(found, func(one listed) bool { return !hasOtherName(one) }) {
			found = slices.DeleteFunc(found, hasOtherName)
		}
	}
	if len(found) != 1 { // The user must choose one of several.
		return ""
	}
	return found[0].Path
}

// answers reports whether something listens on an address of this host.
func answers(ctx context.Context, address string) bool {
	connection, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err == nil {
		connection.Close()
	}
	return err == nil
}

// locate sets the address of the service, if the user has not. If the master forwards the requests, the credentials for
// the cluster are sufficient. Those for the service are only sent to an address that a framework claims if it is on this
// host, or has a certificate of its cluster.
func (s Service) locate(ctx context.Context) (Service, error) {
	if s.Address != "" || s.Cluster == nil {
		return s, nil
	}
	found, err := s.Cluster.find(ctx, s.Flag)
	s.Address = found.address
	if found.client != nil {
		s.Client, s.forwarded = found.client, true
	}
	if err != nil || !found.isClaimed {
		return s, err
	}
	at, err := url.Parse(s.URL(""))
	if err != nil {
		return s, errors.Unwrap(err)
	}
	s.untrusted = !net.ParseIP(at.Hostname()).IsLoopback()
	if s.untrusted && s.Client != nil {
		s.Credential = CredentialFlag{}
	}
	return s, nil
}
