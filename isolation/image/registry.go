package image

import (
	"cmp"
	"context"
	"crypto/tls"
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

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/internal/download"
	"github.com/troupe-project/troupe/isolation/internal/imageaccess"
	"github.com/troupe-project/troupe/messages/images"
)

// registry pulls images from a Docker or OCI registry.
type registry struct {
	// host is the default registry. The registries in insecure are accessed with plain HTTP if they have no TLS.
	host string
	// prefix is the path of the default registry with a slash at the end, or empty.
	prefix    string
	insecure  []string
	transport http.RoundTripper
	// guarded is the transport for confined containers.
	guarded http.RoundTripper
	// resumeDelay is the time before the second attempt to resume a download.
	resumeDelay time.Duration
	// paused contains a *busyError for each kind of request that a registry has refused with a long Retry-After.
	paused *sync.Map
	log    zerolog.Logger
}

// newSource returns the source for the value of --docker_registry.
func (s *Store) newSource() (source, error) {
	options := s.options
	text := options.Registry
	if strings.HasPrefix(text, "/") {
		return folder(text), nil
	}
	if strings.HasPrefix(text, "hdfs://") && options.CopyFromHadoop != nil {
		return hadoopFolder{text, options.CopyFromHadoop, func() (string, error) { return os.MkdirTemp(s.path(stagingFolder), "archive-") }}, nil
	}
	base := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
		TLSClientConfig:     &tls.Config{MinVersion: tls.VersionTLS12},
		TLSHandshakeTimeout: 10 * time.Second, IdleConnTimeout: 30 * time.Second,
	}
	watched := func(inner http.RoundTripper) http.RoundTripper {
		return download.Watched{RoundTripper: inner, Patience: options.StallTimeout, Stalled: func(request *http.Request) error {
			return fmt.Errorf("%s sent no data for %v", request.URL.Host, options.StallTimeout)
		}}
	}
	layered := func(wrap func(*http.Transport) http.RoundTripper) http.RoundTripper {
		secure := &certified{folder: cmp.Or(options.certificates, dockerCertificates), base: base, wrap: wrap, usual: wrap(base)}
		return privateRedirects{patient{watched(secure), options.StallTimeout}, s.registries.IsConfigured}
	}
	r := registry{host: name.DefaultRegistry, insecure: slices.Clone(options.InsecureRegistries), paused: &sync.Map{}}
	r.transport, r.guarded = layered(func(t *http.Transport) http.RoundTripper { return t }), layered(s.registries.Transport)
	r.resumeDelay, r.log = options.StallTimeout/60, options.Log
	if text == "" {
		return r, nil
	}
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	address, err := url.Parse(text)
	if err != nil || address.Host == "" || address.User != nil ||
		address.Scheme != "https" && address.Scheme != "http" {
		return nil, errors.New("expected https://HOST[:PORT][/PATH], or a directory with image archives: /PATH or hdfs://HOST[:PORT]/PATH")
	}
	if address.Host != "registry-1.docker.io" { // the server of Docker Hub, which is the default
		r.host = address.Host
		if path := strings.TrimPrefix(strings.Trim(address.Path, "/")+"/", "v2/"); path != "/" { // Some mirrors are configured with the path of the API.
			r.prefix = path
		}
		if address.Scheme == "http" {
			r.insecure = append(r.insecure, r.host)
		}
	}
	return r, nil
}

func (r registry) reference(image string) (name.Reference, error) {
	if scheme, rest, found := strings.Cut(image, "://"); found {
		host, _, _ := strings.Cut(rest, "/")
		return nil, fmt.Errorf("leave out %s:// in the name; if the registry has no TLS, add %s to the agent's --insecure_registries", scheme, host)
	}
	if first, _, isPath := strings.Cut(image, "/"); r.prefix != "" && !(isPath && (strings.ContainsAny(first, ".:") || first == "localhost")) {
		image = r.host + "/" + r.prefix + image
	}
	reference, err := name.ParseReference(image, name.WithDefaultRegistry(r.host))
	if err == nil && slices.Contains(r.insecure, reference.Context().RegistryStr()) {
		reference, err = name.ParseReference(image, name.WithDefaultRegistry(r.host), name.Insecure)
	}
	return reference, err
}

// transportFor returns the transport for the container of a context; see ForContainer.
func (r registry) transportFor(ctx context.Context) http.RoundTripper {
	if ctx.Value(groupKey{}) != nil {
		return r.guarded
	}
	return r.transport
}

func (r registry) options(ctx context.Context, credentials keychain) []remote.Option {
	return []remote.Option{remote.WithContext(ctx), remote.WithAuthFromKeychain(credentials), remote.WithTransport(r.transportFor(ctx)), remote.WithJobs(concurrentLayers())}
}

// request calls send with the name of an image in the registry. Mirrors of Docker Hub have its official images in library/,
// so that is the second attempt for a name without a slash. While the registry has asked for a pause, send isn't called.
func (r registry) request(method string, wanted name.Reference, credentials keychain, send func(name.Reference) error) error {
	repository := wanted.Context()
	key := method + " " + repository.Name() + " " + hash(credentials.login(repository))
	if paused, found := r.paused.Load(key); found && time.Now().Before(paused.(*busyError).until) {
		return paused.(*busyError)
	}
	r.paused.Delete(key)
	err := send(wanted)
	if official := r.official(wanted); official != nil && (isMissing(err) || isDenial(err)) {
		if second := send(official); !isMissing(second) && !isDenial(second) {
			err = second
		}
	}
	if busy, isBusy := errors.AsType[*busyError](err); isBusy {
		r.paused.Store(key, busy)
		return busy
	}
	return err
}

// official returns the name of an image in library/ of the default registry; nil if it can't be an official image.
func (r registry) official(wanted name.Reference) name.Reference {
	short := strings.TrimPrefix(wanted.String(), r.host+"/"+r.prefix)
	if r.host == name.DefaultRegistry || strings.Contains(short, "/") {
		return nil
	}
	official, err := r.reference("library/" + short)
	if err != nil {
		return nil
	}
	return official
}

func (r registry) find(ctx context.Context, wanted name.Reference, credentials keychain) (v1.Image, error) {
	var found *remote.Descriptor
	result := &remoteImage{ctx: ctx, registry: r, credentials: credentials}
	result.registry.transport = r.transportFor(ctx)
	err := r.request(http.MethodGet, wanted, credentials, func(actual name.Reference) (err error) {
		result.repository = actual.Context()
		found, err = remote.Get(actual, r.options(ctx, credentials)...)
		return err
	})
	if err != nil {
		return nil, explain(err, wanted, credentials)
	}
	result.digest = found.Digest.String()
	if !found.MediaType.IsIndex() {
		result.Image, err = found.Image()
		return result, err
	}
	index, err := found.ImageIndex()
	if err == nil {
		result.Image, err = imageForPlatform(index, 0)
	}
	return result, err
}

// digest returns the digest of an image's manifest or index. It uses HEAD, which doesn't count as a pull for rate limits.
func (r registry) digest(ctx context.Context, wanted name.Reference, credentials keychain) (digest string, err error) {
	err = r.request(http.MethodHead, wanted, credentials, func(actual name.Reference) error {
		found, err := remote.Head(actual, r.options(ctx, credentials)...)
		status, _ := errors.AsType[*transport.Error](err)
		if err != nil && (status == nil && strings.Contains(err.Error(), "did not include") || status != nil && status.StatusCode == http.StatusMethodNotAllowed) {
			var whole *remote.Descriptor // Simple registries don't support HEAD, or omit its headers.
			if whole, err = remote.Get(actual, r.options(ctx, credentials)...); err == nil {
				found = &whole.Descriptor
			}
		}
		if err == nil {
			digest = found.Digest.String()
		}
		return err
	})
	if err != nil {
		return "", explain(err, wanted, credentials)
	}
	return digest, nil
}

// explain adds what users can do about common errors.
func explain(err error, wanted name.Reference, credentials keychain) error {
	host := wanted.Context().RegistryStr()
	switch {
	case isPushed(wanted) && isMissing(err):
		return notPushed{}
	case isPushed(wanted):
		return err
	case strings.Contains(err.Error(), "server gave HTTP response to HTTPS client"):
		return fmt.Errorf("%w; to use the registry without TLS, add %s to the agent's --insecure_registries", err, host)
	case strings.Contains(err.Error(), "certificate signed by unknown authority"):
		return fmt.Errorf("%w; save the certificate of its CA as %s/%s/ca.crt", err, dockerCertificates, host)
	case !isDenial(err):
		return err
	}
	if found, _ := credentials.Resolve(wanted.Context()); found != authn.Anonymous {
		return fmt.Errorf("%w by %s with the configured credentials: %w", images.ErrDenied, host, err)
	}
	return fmt.Errorf("%w by %s: %w; there are no credentials for it in %s; %s",
		images.ErrDenied, host, err, strings.Join(credentials.places, " or "), imageaccess.LoginAdvice(host))
}

// isDenial reports whether a registry has refused the credentials, or demanded some.
func isDenial(err error) bool {
	status, ok := errors.AsType[*transport.Error](err)
	return ok && (status.StatusCode == http.StatusUnauthorized || status.StatusCode == http.StatusForbidden)
}
