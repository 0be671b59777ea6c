package image

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/pemfile"
)

// This file contains the layers of the HTTP transport to registries.

// dockerCertificates has a folder for each registry, named HOST[:PORT].
const dockerCertificates = "/etc/docker/certs.d"

// certified uses the certificates of a registry in the same way as Docker: NAME.crt is an additional CA, and NAME.cert with
// NAME.key is a client certificate. Changes of the files take effect with the next request.
type certified struct {
	folder string
	base   *http.Transport
	// wrap completes base, or a copy of it with other certificates. usual is the result for base.
	wrap   func(*http.Transport) http.RoundTripper
	usual  http.RoundTripper
	loaded sync.Map // loadedCertificates by host
}

type loadedCertificates struct {
	files     string // names, sizes and modification times
	transport http.RoundTripper
}

func (c *certified) RoundTrip(request *http.Request) (*http.Response, error) {
	registry := request.URL.Host
	if request.URL.Scheme != "https" || !filepath.IsLocal(registry) {
		return c.usual.RoundTrip(request)
	}
	paths, files := host.Glob(filepath.Join(c.folder, registry), "*"), ""
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			files += fmt.Sprintln(path, info.Size(), info.ModTime())
		}
	}
	if files == "" {
		return c.usual.RoundTrip(request)
	}
	known, _ := c.loaded.Load(registry)
	current, _ := known.(loadedCertificates)
	if current.files != files {
		own := c.base.Clone()
		if err := addCertificates(own.TLSClientConfig, paths); err != nil {
			return nil, err
		}
		current = loadedCertificates{files, c.wrap(own)}
		c.loaded.Store(registry, current)
	}
	return current.transport.RoundTrip(request)
}

func addCertificates(config *tls.Config, paths []string) error {
	config.RootCAs = pemfile.SystemAuthorities()
	for _, path := range paths {
		switch filepath.Ext(path) {
		case ".crt":
			if err := pemfile.AddAuthorities(config.RootCAs, path); err != nil {
				return err
			}
		case ".cert":
			pair, err := pemfile.KeyPair(path, strings.TrimSuffix(path, ".cert")+".key")
			if err != nil {
				return fmt.Errorf("client certificate %s: %w; the name of a CA's certificate must end with .crt", path, err)
			}
			config.Certificates = append(config.Certificates, pair)
		}
	}
	return nil
}

// privateRedirects follows the redirects of configured registries to private addresses, such as that of their object store.
// Package remote refuses them for all registries. Link-local addresses stay refused.
type privateRedirects struct {
	http.RoundTripper
	isConfigured func(host string) bool
}

func (p privateRedirects) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := p.RoundTripper.RoundTrip(request)
	for range maxRedirects {
		if err != nil || response.StatusCode/100 != 3 || request.Method != http.MethodGet && request.Method != http.MethodHead {
			break
		}
		target, invalid := response.Location()
		if invalid != nil || target.Hostname() == request.URL.Hostname() {
			break
		}
		address, _ := netip.ParseAddr(target.Hostname())
		if !address.IsPrivate() && !address.IsLoopback() || !p.isConfigured(request.URL.Host) {
			break
		}
		response.Body.Close()
		next := request.Clone(request.Context())
		next.URL, next.Host, next.Response = target, "", response
		next.Header.Del("Authorization")
		response, err = p.RoundTripper.RoundTrip(next)
	}
	return response, err
}

// patient repeats a request after the time in the header Retry-After.
type patient struct {
	http.RoundTripper
	// limit is the maximum total time to wait for one request.
	limit time.Duration
}

// busyError means that a registry has asked for a longer pause than a pull can wait.
type busyError struct {
	host, status string
	until        time.Time
}

func (e *busyError) Error() string {
	return fmt.Sprintf("%s responded with %s, and accepts the next request at %s; credentials or a mirror may have a higher limit",
		e.host, e.status, e.until.UTC().Format(time.RFC3339))
}

func (p patient) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx, end := request.Context(), time.Now().Add(p.limit)
	if deadline, has := ctx.Deadline(); has && deadline.Before(end) {
		end = deadline
	}
	for {
		response, err := p.RoundTripper.RoundTrip(request)
		if err != nil || request.Body != nil && request.Body != http.NoBody {
			return response, err
		}
		until, isBusy := retryTime(response)
		if !isBusy {
			return response, nil
		}
		response.Body.Close()
		if until.After(end) {
			return nil, &busyError{request.URL.Host, response.Status, until}
		}
		select {
		case <-time.After(time.Until(until)):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// longestPause limits Retry-After, so that a wrong value doesn't block a registry permanently.
const longestPause = 6 * time.Hour

// retryTime returns the time at which a busy server accepts the next request.
func retryTime(response *http.Response) (until time.Time, isBusy bool) {
	if response.StatusCode != http.StatusTooManyRequests && response.StatusCode != http.StatusServiceUnavailable {
		return until, false
	}
	value := response.Header.Get("Retry-After")
	var pause time.Duration
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
		pause = time.Duration(seconds) * time.Second
	} else if date, err := http.ParseTime(value); err == nil {
		pause = time.Until(date)
	} else {
		return until, false
	}
	return time.Now().Add(min(max(pause, time.Second), longestPause)), true
}
