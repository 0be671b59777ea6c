package daemon

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/pemfile"
)

// siteFlags protect the HTTP port of a daemon from pages of other web sites.
type siteFlags struct {
	refuse  bool
	allowed []string
}

func defineSiteFlags(set *flags.Set) *siteFlags {
	defer set.Section("Requests of web pages")()
	f := &siteFlags{refuse: !hasOriginalName()}
	set.BoolVar(&f.refuse, "refuse_other_sites", "refuse foreign host names and JSONP from other web sites in requests without a credential")
	set.TextFunc("allowed_hosts", "", "host names to exempt from --refuse_other_sites, comma-separated: name, *.domain or *", flags.Into(&f.allowed, parseHostNames))
	return f
}

var hostPattern = pattern.Of(`^(\*|(\*\.)?[\w-]+(\.[\w-]+)*\.?)$`)

func parseHostNames(text string) ([]string, error) {
	names := cli.SplitList(text)
	for _, name := range names {
		if !hostPattern().MatchString(name) {
			return nil, fmt.Errorf("invalid host name %q: expected a name without scheme and port, *.domain or *", cli.WithoutLogin(name))
		}
	}
	return names, nil
}

// clusterNames are the names that `troupe dns` gives to the daemons. No web site can have them.
var clusterNames = []string{"leader.mesos", "master.mesos", "slave.mesos", "marathon.mesos", "chronos.mesos"}

// sites returns nil if the daemon accepts all requests. own are its names in addition to those of the host.
func (f *siteFlags) sites(own ...string) *access.Sites {
	if !f.refuse {
		return nil
	}
	return &access.Sites{Allowed: f.allowed, Own: sync.OnceValue(func() []string {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		name := hostname("localhost")
		short, _, _ := strings.Cut(name, ".")
		full, _ := net.DefaultResolver.LookupCNAME(ctx, name) // Not every host has a qualified name.
		return slices.Concat(own, clusterNames, []string{name, short, full})
	})}
}

// protect is for a port that has no authentication.
func (f *siteFlags) protect(handler http.Handler, log zerolog.Logger) http.Handler {
	return (&access.Guard{Sites: f.sites(), Log: log}).RefuseOtherSites(handler)
}

// nodeNames returns the hostname of a master or an agent, and the names in its certificate.
func nodeNames(advertised string, files *transport.TLS) []string {
	if files == nil {
		return []string{advertised}
	}
	certificate, _ := pemfile.KeyPair(files.Cert, files.Key) // The node reports errors.
	return append(certifiedNames(&certificate), advertised)
}

func certifiedNames(certificate *tls.Certificate) []string {
	if len(certificate.Certificate) == 0 {
		return nil
	}
	leaf, err := x509.ParseCertificate(certificate.Certificate[0])
	if err != nil {
		return nil
	}
	return leaf.DNSNames
}
