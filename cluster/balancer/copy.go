package balancer

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/durable"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// With the copy of its routes and certificates, a balancer can start without Marathon. It is only a cache: a damaged
// file is ignored, and a full disk doesn't stop the balancer.

// copyFormat is the number of the format of routesFile.
const copyFormat = 1

type routesFile struct {
	Format int             `json:"format"`
	Routes json.RawMessage `json:"routes"` // a complete RoutesFetched
}

func (f *Feed) routesPath() string { return filepath.Join(f.Dir, "routes.json") }

// CertificateDir returns the directory with a PEM file for each domain, which contains its certificate and key.
func (f *Feed) CertificateDir() string { return filepath.Join(f.Dir, "certificates") }

// certificateFile returns the name of a domain's file. A domain can be too long for it.
func certificateFile(domain string) string {
	return fmt.Sprintf("%.100s-%.4x.pem", filepath.Base(domain), sha256.Sum256([]byte(domain)))
}

// load reads the copy; nil: there is no valid one.
func (f *Feed) load() *snapshot {
	var file routesFile
	saved := &pb.RoutesFetched{}
	content, err := os.ReadFile(f.routesPath())
	if err == nil {
		err = json.Unmarshal(content, &file)
	}
	if err == nil && file.Format != copyFormat {
		err = fmt.Errorf("unknown format %d", file.Format)
	}
	if err == nil {
		err = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(file.Routes, saved)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			f.Log.Warn().Str("file", f.routesPath()).Err(err).Msg("ignoring the copy of the routes")
		}
		return nil
	}
	loaded := (&snapshot{}).with(saved)
	for domain := range loaded.secured() {
		content, _ := os.ReadFile(filepath.Join(f.CertificateDir(), certificateFile(domain)))
		if parsed, err := parseCertificate(content); err == nil { // Otherwise, it is fetched.
			f.certificates.Store(domain, parsed)
		}
	}
	for secret := range loaded.secrets() {
		if content, err := os.ReadFile(f.passwordPath(secret)); err == nil {
			f.passwords.Store(secret, parseUsers(content))
		}
	}
	return loaded
}

const (
	// saveInterval is the minimum pause between two updates of the copy, and saveRetry the pause after a failed one.
	saveInterval, saveRetry = 200 * time.Millisecond, 10 * time.Second
	// savePerInstance extends the pause for changed routes, up to saveRetry, because each update writes all of them.
	savePerInstance = 100 * time.Millisecond
)

// keepCopy updates the copy after changes of the routes or certificates, until ctx ends. HAProxy reads its certificates from the copy.
func (f *Feed) keepCopy(ctx context.Context, routes, certificates chan struct{}) {
	written := map[string]*certificate{} // by file name
	var routesPause <-chan time.Time     // nil after its end
	for failed := false; ; {
		changedRoutes := routes
		if routesPause != nil {
			changedRoutes = nil
		}
		select {
		case <-routesPause:
			routesPause = nil
			continue
		case <-changedRoutes:
		case <-certificates:
		case <-ctx.Done():
			if len(routes)+len(certificates) > 0 {
				f.save(written)
			}
			return
		}
		err, pause := f.save(written), saveInterval
		if err != nil {
			if !failed {
				f.Log.Error().Err(err).Msg("failed to save the routes and certificates; after a restart, the balancer needs Marathon")
			}
			pause = saveRetry
			notify(routes)
		}
		failed, routesPause = err != nil, time.After(min(time.Duration(f.current.Load().countInstances())*savePerInstance, saveRetry))
		if !sleep.For(ctx, pause) && failed {
			return
		}
	}
}

func (s *snapshot) countInstances() (count int) {
	for _, route := range s.routes {
		for _, domain := range domainsOf(route) {
			count += len(domain.Backends)
		}
	}
	return count
}

func (f *Feed) save(written map[string]*certificate) error {
	if err := durable.MkdirAll(f.CertificateDir(), 0o700); err != nil {
		return err
	}
	current, wanted := f.current.Load(), map[string]bool{}
	for domain := range current.secured() {
		name, c := certificateFile(domain), f.certificate(domain)
		if wanted[name] = true; c == nil || written[name] == c {
			continue
		}
		path := filepath.Join(f.CertificateDir(), name)
		if present, _ := os.ReadFile(path); !bytes.Equal(present, c.pem) {
			if err := durable.WriteFile(path, c.pem, 0o600); err != nil {
				return err
			}
		}
		written[name] = c
	}
	all := &pb.RoutesFetched{Complete: true, Thumbprint: current.thumbprint}
	for _, id := range slices.Sorted(maps.Keys(current.routes)) {
		all.Routes = append(all.Routes, current.routes[id])
	}
	routes, err := protojson.Marshal(all)
	if err != nil {
		return err
	}
	content, _ := json.Marshal(routesFile{copyFormat, routes}) // It is valid JSON.
	if err := durable.WriteFile(f.routesPath(), content, 0o600); err != nil {
		return err
	}
	files, err := os.ReadDir(f.CertificateDir())
	for _, file := range files {
		if !wanted[file.Name()] {
			delete(written, file.Name())
			err = errors.Join(err, os.Remove(filepath.Join(f.CertificateDir(), file.Name())))
		}
	}
	return err
}
