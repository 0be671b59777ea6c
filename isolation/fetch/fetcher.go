package fetch

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/net/http/httpproxy"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/download"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Options contains the settings of a Fetcher. The comments name the agent's flags.
type Options struct {
	// CacheDir is cleared at startup (--fetcher_cache_dir).
	CacheDir string
	// CacheSize is the size of the cache in bytes (--fetcher_cache_size, default 2GB). 0 disables the cache.
	CacheSize int64
	// StallTimeout is the maximum time without progress (--fetcher_stall_timeout, default 1mins).
	StallTimeout time.Duration
	// FrameworksHome is the base directory of relative paths (--frameworks_home). If it is empty, relative paths are
	// errors.
	FrameworksHome string
	// HadoopHome is the directory of the Hadoop client (--hadoop_home). The default is the variable HADOOP_HOME, or the
	// program hadoop in PATH.
	HadoopHome string
	Log        zerolog.Logger
}

// Fetcher downloads the files for all containers of an agent. Its methods are safe for concurrent use.
type Fetcher struct {
	options   Options
	client    *http.Client
	cache     *cache
	succeeded atomic.Uint64
	failed    atomic.Uint64
}

// Metrics contains the values of the metrics containerizer/fetcher/*.
type Metrics struct {
	TaskFetchesSucceeded, TaskFetchesFailed uint64
	CacheSizeTotalBytes, CacheSizeUsedBytes int64
}

// New returns a fetcher with an empty cache.
func New(options Options) (*Fetcher, error) {
	cache, err := newCache(options.CacheDir, options.CacheSize)
	if err != nil {
		return nil, err
	}
	proxy := proxies().ProxyFunc()
	transport := &http.Transport{
		Proxy:           func(request *http.Request) (*url.URL, error) { return proxy(request.URL) },
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12},
		MaxIdleConns:    16, IdleConnTimeout: 30 * time.Second,
		// Archives must arrive unchanged, without decompression by the client.
		DisableCompression: true,
	}
	watched := download.Watched{RoundTripper: transport, Patience: options.StallTimeout, Stalled: func(*http.Request) error {
		return fmt.Errorf("%w for %s", errStalled, options.StallTimeout)
	}}
	return &Fetcher{options: options, client: &http.Client{Transport: watched}, cache: cache}, nil
}

// proxies returns the proxy settings from the agent's environment. Like curl, which Mesos uses, it supports http_proxy,
// https_proxy and no_proxy, and all_proxy as the default for the first two.
func proxies() *httpproxy.Config {
	config := httpproxy.FromEnvironment()
	all := cmp.Or(os.Getenv("all_proxy"), os.Getenv("ALL_PROXY"))
	config.HTTPProxy, config.HTTPSProxy = cmp.Or(config.HTTPProxy, all), cmp.Or(config.HTTPSProxy, all)
	return config
}

// Metrics returns the current values.
func (f *Fetcher) Metrics() Metrics {
	return Metrics{
		TaskFetchesSucceeded: f.succeeded.Load(), TaskFetchesFailed: f.failed.Load(),
		CacheSizeTotalBytes: f.options.CacheSize, CacheSizeUsedBytes: f.cache.size(),
	}
}

// Fetch downloads all URIs of an order's command one after the other. The error names the failed URI and the reason.
// Each step and the error are also written to the stderr file in the sandbox, where users look first.
func (f *Fetcher) Fetch(ctx context.Context, order *local.LaunchContainer) error {
	into, err := openSandbox(order)
	if err == nil {
		defer into.root.Close()
		err = f.fetchAll(ctx, order, into)
	}
	if err == nil {
		f.succeeded.Add(1)
		return nil
	}
	f.failed.Add(1)
	//lint:ignore ST1005 Mesos uses the same text.
	err = fmt.Errorf("Failed to fetch all URIs for container '%s': %w", order.GetContainerId().GetValue(), err)
	f.options.Log.Warn().Err(err).Send()
	if into.root != nil {
		into.writeMessage(err.Error())
	}
	return err
}

func (f *Fetcher) fetchAll(ctx context.Context, order *local.LaunchContainer, into sandbox) error {
	for _, uri := range order.GetCommand().GetUris() {
		into.writeMessage(fmt.Sprintf("Fetching '%s'", uri.GetValue()))
		job := &job{fetcher: f, sandbox: into, uri: uri, address: strings.TrimSpace(uri.GetValue()), user: order.GetUser()}
		if err := job.run(ctx); err != nil {
			return fmt.Errorf("failed to fetch '%s': %w", uri.GetValue(), err)
		}
	}
	return nil
}

// job is the download of a single URI.
type job struct {
	fetcher *Fetcher
	sandbox sandbox
	uri     *mesos.CommandInfo_URI
	address string // the URI without surrounding white space, which scripts can leave
	user    string
}

func (j *job) run(ctx context.Context) error {
	source, err := j.fetcher.source(j.address, j.sandbox.account)
	if err != nil {
		return err
	}
	name, err := outputName(j.address, j.uri.GetOutputFile())
	if err != nil {
		return err
	}
	if j.uri.GetCache() && j.fetcher.options.CacheSize > 0 {
		served, err := j.runCached(ctx, source, name)
		if served || ctx.Err() != nil {
			return err
		}
		j.fetcher.options.Log.Info().Err(err).Str("uri", j.address).Msg("downloading without the cache")
	}
	if err := j.copy(ctx, source, name); err != nil || !j.extracts(name) {
		return err
	}
	archive, err := j.sandbox.root.Open(name)
	if err != nil {
		return err
	}
	defer archive.Close()
	return extract(ctx, archive, name, j.sandbox)
}

// runCached gets the URI from the cache. If served is false, the task must download the file itself.
func (j *job) runCached(ctx context.Context, source source, name string) (served bool, err error) {
	entry, err := j.fetcher.cache.acquire(ctx, j.user+"@"+j.address, source)
	if err != nil {
		return false, err
	}
	defer j.fetcher.cache.release(entry)
	file, err := os.Open(entry.path)
	if err != nil {
		return false, err
	}
	defer file.Close()
	// As in Mesos, a cached archive isn't copied to the sandbox before it is extracted.
	if j.extracts(name) {
		return true, extract(ctx, file, name, j.sandbox)
	}
	return true, j.sandbox.write(ctx, name, j.mode(source), file)
}

func (j *job) copy(ctx context.Context, source source, name string) error {
	reader, _, err := source.open(ctx)
	if err != nil {
		return err
	}
	defer reader.Close()
	return j.sandbox.write(ctx, name, j.mode(source), reader)
}

func (j *job) extracts(name string) bool {
	return j.uri.GetExtract() && !j.uri.GetExecutable() && isExtractable(name)
}

// mode returns the mode of the file in the sandbox. Like cp, which Mesos uses, it preserves the executable bit of files
// on the host.
func (j *job) mode(from source) os.FileMode {
	if local, ok := from.(localSource); j.uri.GetExecutable() || ok && local.executable() {
		return 0o755
	}
	return 0o644
}

// outputName returns the path in the sandbox for a downloaded file. It is output_file if this is set. Otherwise, as in
// Mesos, it is everything after the last slash, including the query. For example, blob?name=app.tgz is the name of an
// archive.
func outputName(address, outputFile string) (string, error) {
	if outputFile != "" {
		if !filepath.IsLocal(outputFile) || filepath.Clean(outputFile) == "." {
			return "", fmt.Errorf("output_file '%s' must be a relative path inside the sandbox", outputFile)
		}
		return filepath.Clean(outputFile), nil
	}
	if _, rest, found := strings.Cut(address, "://"); found {
		if !strings.Contains(rest, "/") {
			return "", errors.New("the URI has no path; set output_file")
		}
		address = rest
	}
	name := path.Base(address)
	if strings.HasSuffix(address, "/") || !filepath.IsLocal(name) || name == "." {
		return "", errors.New("the URI doesn't end with a file name; set output_file")
	}
	return name, nil
}

// source provides the content of a URI.
type source interface {
	// open starts reading. The size is -1 if it is unknown.
	open(ctx context.Context) (content io.ReadCloser, size int64, err error)
}

// source returns the source for a URI.
func (f *Fetcher) source(uri string, account *host.Account) (source, error) {
	scheme, rest, hasScheme := strings.Cut(uri, "://")
	switch {
	case uri == "":
		return nil, errors.New("the URI is empty")
	case !hasScheme:
		return f.localSource(uri, account)
	case strings.EqualFold(scheme, "file"):
		return f.localSource(strings.TrimPrefix(rest, "localhost"), account)
	case strings.EqualFold(scheme, "http"), strings.EqualFold(scheme, "https"):
		return remoteSource{f, uri}, nil
	case strings.EqualFold(scheme, "ftp"), strings.EqualFold(scheme, "ftps"):
		return f.ftpSource(uri)
	}
	return hadoopSource{f, uri, account}, nil
}

func (f *Fetcher) localSource(path string, account *host.Account) (source, error) {
	if !filepath.IsAbs(path) {
		if f.options.FrameworksHome == "" {
			return nil, errors.New("the path is relative, and the agent has no --frameworks_home")
		}
		path = filepath.Join(f.options.FrameworksHome, path)
	}
	return localSource{path, account}, nil
}

// localSource is a file on the host.
type localSource struct {
	path    string
	account *host.Account
}

func (l localSource) open(context.Context) (io.ReadCloser, int64, error) {
	// Opening a named pipe would block.
	if info, err := os.Stat(l.path); err == nil && !info.Mode().IsRegular() {
		return nil, 0, fmt.Errorf("'%s' is not a regular file", l.path)
	}
	file, err := l.account.Open(l.path)
	if err != nil {
		return nil, 0, err
	}
	info, err := file.Stat()
	if err != nil {
		file.Close()
		return nil, 0, err
	}
	return file, info.Size(), nil
}

func (l localSource) executable() bool {
	info, err := os.Stat(l.path)
	return err == nil && info.Mode()&0o100 != 0
}

// remoteSource is a file on an HTTP server.
type remoteSource struct {
	fetcher *Fetcher
	url     string
}

// errStalled is the error of a download without progress.
var errStalled = errors.New("the download made no progress")

func (r remoteSource) open(ctx context.Context) (io.ReadCloser, int64, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.url, nil)
	if err != nil {
		return nil, 0, err
	}
	response, err := r.fetcher.client.Do(request)
	if errors.Is(err, errStalled) {
		err = errors.Unwrap(err) // Remove the URL, which can contain a password.
	}
	if err != nil {
		return nil, 0, err
	}
	if response.StatusCode != http.StatusOK {
		response.Body.Close()
		return nil, 0, fmt.Errorf("the server returned %s", response.Status)
	}
	return response.Body, response.ContentLength, nil
}
