package balancer

import (
	"context"
	"crypto/tls"
	"net/url"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// certificate is the certificate of a domain with its key.
type certificate struct {
	pair   tls.Certificate
	pem    []byte
	digest string
}

func parseCertificate(pem []byte) (*certificate, error) {
	pair, err := tls.X509KeyPair(pem, pem)
	if err != nil {
		return nil, err
	}
	return &certificate{pair, pem, pb.CertificateDigest(pair.Certificate[0])}, nil
}

// certificate returns nil if the domain has none.
func (f *Feed) certificate(domain string) *certificate {
	found, _ := f.certificates.Load(domain)
	c, _ := found.(*certificate)
	return c
}

// certificateFor returns the certificate of a name or of its wildcard; nil if there is none.
func (f *Feed) certificateFor(name string) *certificate {
	if exact := f.certificate(name); exact != nil {
		return exact
	}
	return f.certificate(pb.WildcardOf(name))
}

// firstCertificate returns that of the first domain in alphabetical order; nil if there is none.
func (f *Feed) firstCertificate() (first *certificate) {
	var least string
	for domain, found := range f.certificates.Range {
		if first == nil || domain.(string) < least {
			least, first = domain.(string), found.(*certificate)
		}
	}
	return first
}

// secured returns the domains that are served by HTTPS, by name.
func (s *snapshot) secured() map[string]*pb.Domain {
	domains := map[string]*pb.Domain{}
	for _, route := range s.routes {
		for _, domain := range domainsOf(route) {
			if domain.Source != pb.Domain_NONE {
				domains[domain.Name] = domain
			}
		}
	}
	return domains
}

// lacking returns the domains whose certificate differs from that in Marathon.
func (f *Feed) lacking() (domains []*pb.Domain) {
	for _, domain := range f.current.Load().secured() {
		if has := f.certificate(domain.Name); domain.Certificate != "" && (has == nil || has.digest != domain.Certificate) {
			domains = append(domains, domain)
		}
	}
	return domains
}

// kept returns the domains that are served with a valid certificate although Marathon has none; see FetchRoutes.
func (f *Feed) kept(now time.Time) (names []string) {
	for name, domain := range f.current.Load().secured() {
		if has := f.certificate(name); domain.Certificate == "" && has != nil && now.Before(has.pair.Leaf.NotAfter) {
			names = append(names, name)
		}
	}
	slices.Sort(names) // A shortened list must not vary.
	return names
}

const (
	concurrentFetches = 4
	// certificateTimeout includes Marathon's request to the master.
	certificateTimeout = 15 * time.Second
	certificateRetry   = 2 * time.Second
)

// keepCertificates fetches and removes certificates after changes of the routes, until ctx ends. This doesn't delay routes.
func (f *Feed) keepCertificates(ctx context.Context, wakeup <-chan struct{}, changed func()) {
	var retry <-chan time.Time
	for failure := ""; ; {
		select {
		case <-wakeup:
		case <-retry:
		case <-ctx.Done():
			return
		}
		wanted := f.current.Load().secured()
		for domain := range f.certificates.Range {
			if wanted[domain.(string)] == nil {
				f.certificates.Delete(domain)
			}
		}
		var fetches errgroup.Group
		fetches.SetLimit(concurrentFetches)
		lacking := f.lacking()
		for _, domain := range lacking {
			fetches.Go(func() error { return f.fetchCertificate(ctx, domain.Name) })
		}
		if err := fetches.Wait(); err == nil {
			failure = ""
		} else if ctx.Err() == nil && failure != err.Error() {
			failure = err.Error()
			f.Log.Warn().Err(err).Msg("failed to fetch a certificate; retrying")
		}
		f.fetchFails.Store(failure != "")
		if len(lacking) > 0 {
			changed()
		}
		if retry = nil; len(f.lacking()) > 0 {
			retry = time.After(certificateRetry)
		}
	}
}

func (f *Feed) fetchCertificate(ctx context.Context, domain string) error {
	content, err := f.get(ctx, "/v2/routes/certificates/"+url.PathEscape(domain), certificateTimeout)
	if err != nil {
		return err
	}
	fetched, err := parseCertificate(content)
	if err != nil {
		return err
	}
	if former, _ := f.certificates.Swap(domain, fetched); former == nil || former.(*certificate).digest != fetched.digest {
		f.Log.Info().Str("domain", domain).Time("expires", fetched.pair.Leaf.NotAfter).Msg("certificate received")
	}
	return nil
}
