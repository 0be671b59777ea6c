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
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/download"
)

// registry pulls images from a Docker or OCI registry.
type registry struct {
	// host is the default registry. The registries in insecure are accessed with plain HTTP if they have no TLS.
	host      string
	insecure  []string
	transport http.RoundTripper
	// guarded is the transport for confined containers.
	guarded http.RoundTripper
	// resumeDelay is the time before the second attempt to resume a download.
	resumeDelay time.Duration
	log         zerolog.Logger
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
	r := registry{host: name.DefaultRegistry, insecure: slices.Clone(options.InsecureRegistries), transport: watched(base), guarded: watched(s.registries.Transport(base))}
	r.resumeDelay, r.log = options.StallTimeout/60, options.Log
	if text == "" {
		return r, nil
	}
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	address, err := url.Parse(text)
	if err != nil || address.Host == "" || strings.Trim(address.Path, "/") != "" || address.User != nil ||
		address.Scheme != "https" && address.Scheme != "http" {
		return nil, errors.New("expected https://HOST[:PORT], or a directory with image archives: /PATH or hdfs://HOST[:PORT]/PATH")
	}
	if address.Host != "registry-1.docker.io" { // the server of Docker Hub, which is the default
		r.host = address.Host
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

func (r registry) find(ctx context.Context, wanted name.Reference, credentials keychain) (v1.Image, error) {
	r.transport = r.transportFor(ctx) // also for the layers
	found, err := remote.Get(wanted, remote.WithContext(ctx), remote.WithAuthFromKeychain(credentials), remote.WithTransport(r.transport),
		remote.WithPlatform(platform), remote.WithJobs(concurrentLayers()))
	if err != nil {
		return nil, explain(err, wanted, credentials)
	}
	image, err := found.Image()
	if err != nil && found.MediaType.IsIndex() {
		return nil, cmp.Or(otherPlatforms(found), err)
	}
	if err != nil {
		return nil, err
	}
	return &remoteImage{image, ctx, r, wanted.Context(), credentials}, nil
}

// explain adds what users can do about common errors.
func explain(err error, wanted name.Reference, credentials keychain) error {
	host := wanted.Context().RegistryStr()
	switch {
	case strings.Contains(err.Error(), "server gave HTTP response to HTTPS client"):
		return fmt.Errorf("%w; to use the registry without TLS, add %s to the agent's --insecure_registries", err, host)
	case !isDenial(err):
		return err
	}
	if found, _ := credentials.Resolve(wanted.Context()); found != authn.Anonymous {
		return fmt.Errorf("access denied by %s with the configured credentials: %w", host, err)
	}
	return fmt.Errorf("access denied by %s: %w; there are no credentials for it in %s", host, err, strings.Join(credentials.places, " or "))
}

// isDenial reports whether a registry has refused the credentials, or demanded some.
func isDenial(err error) bool {
	status, ok := errors.AsType[*transport.Error](err)
	return ok && (status.StatusCode == http.StatusUnauthorized || status.StatusCode == http.StatusForbidden)
}

// otherPlatforms returns an error with the platforms of an image that doesn't exist for this one, or nil if it does.
func otherPlatforms(found *remote.Descriptor) error {
	index, err := found.ImageIndex()
	if err != nil {
		return err
	}
	manifest, err := index.IndexManifest()
	if err != nil {
		return err
	}
	var others []string
	for _, image := range manifest.Manifests {
		if image.Platform == nil || image.Platform.Satisfies(platform) {
			return nil
		}
		if image.Platform.OS != "unknown" { // Attestations have this platform.
			others = append(others, image.Platform.String())
		}
	}
	return fmt.Errorf("the image doesn't exist for %s, but for %s", platform, strings.Join(others, ", "))
}

// platform is the platform of images that exist for several platforms.
var platform = v1.Platform{OS: "linux", Architecture: runtime.GOARCH}
