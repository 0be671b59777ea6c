// Package haproxy generates a configuration for HAProxy from Marathon's apps, as marathon-lb does, and runs HAProxy
// with it.
//
// Configure is a pure function that generates the configuration. A Balancer follows changes in Marathon. A Proxy runs
// HAProxy: it adds and removes servers at run time, and reloads HAProxy if other parts of the configuration changed.
//
// A Swap performs a blue-green deployment behind such balancers.
package haproxy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/cluster/sleep"
)

// Balancer keeps the configuration of HAProxy up to date with the apps in Marathon.
type Balancer struct {
	Options
	Proxy *Proxy
	// Marathons are tried in order until one responds.
	Marathons []Marathon
	Log       zerolog.Logger
	// Up is called when HAProxy is ready; optional.
	Up func()
	// Domains returns the certificates that Marathon has obtained; optional.
	Domains func() Domains

	names  names
	warned map[Warning]bool
	// refused contains the parts of apps that HAProxy rejected.
	refused      map[refusal]error
	refusedSince time.Time

	goodCertificates  []string
	wrongCertificates map[string]string // reasons

	well map[string]bool // IDs of tasks with successful health checks
	isUp bool
}

// retryDelay is the delay between two attempts.
const retryDelay = time.Second

// Run runs the balancer until ctx ends. While Marathon is unavailable, HAProxy continues with its current
// configuration. Run fails only if HAProxy can't be started.
func (b *Balancer) Run(ctx context.Context) error {
	defer b.Proxy.Stop()
	go b.servePages(ctx)
	for i := 0; ; i++ {
		err := b.follow(ctx, b.Marathons[i%len(b.Marathons)])
		if refused, is := errors.AsType[startError](err); is || ctx.Err() != nil {
			return errors.Join(refused.error, ctx.Err())
		}
		b.Log.Warn().Err(err).Msg("failed to follow Marathon, retrying")
		sleep.For(ctx, retryDelay)
	}
}

// startError is the reason why HAProxy rejected its first configuration.
type startError struct{ error }

// exitError means that HAProxy has exited. The next configuration starts it again.
type exitError struct{ pid int }

func (exitError) Error() string { return "HAProxy exited" }

func (b *Balancer) follow(ctx context.Context, marathon Marathon) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case pid := <-b.Proxy.ended:
			cancel(exitError{pid})
		case <-ctx.Done():
		}
	}()
	err := marathon.Follow(ctx, func(apps []App) (time.Duration, error) { return b.load(ctx, apps) })
	if context.Cause(ctx) == (exitError{b.Proxy.watched}) {
		b.Proxy.watched = 0 // Stop must not signal another process that has got the same ID.
	}
	return err
}

// Configuration returns the configuration for these apps.
func (b *Balancer) Configuration(ctx context.Context, apps []App) Configuration {
	unknown := b.names.complete(ctx, apps)
	if b.well == nil {
		b.well = b.served(apps)
	}
	b.remember(apps)
	options := b.Options
	if options.Certificates = b.goodCertificates; b.Proxy == nil {
		options.Certificates, _ = listed(b.Certificates)
	}
	if b.Domains != nil {
		if options.domains = b.Domains(); len(options.Certificates) == 0 && options.domains.dir == "" {
			options.HTTPS = 0
		}
	}
	configuration := Configure(apps, options, nil)
	if refused := b.refusals(configuration.Ports); len(refused) > 0 {
		configuration = Configure(apps, options, refused)
	}
	for _, host := range slices.Sorted(maps.Keys(unknown)) {
		configuration.Remarks = append(configuration.Remarks, Warning{"", fmt.Sprintf("tasks on %s receive no requests: %s", host, unknown[host])})
	}
	return configuration
}

// load configures HAProxy for these apps, and returns the delay until it must be called again.
func (b *Balancer) load(ctx context.Context, apps []App) (again time.Duration, err error) {
	if err := b.refreshCertificates(ctx); err != nil && !b.isUp {
		return 0, startError{fmt.Errorf("flag --ssl_certs: %w", err)}
	}
	if !b.isUp {
		if err := b.checkTemplates(ctx); err != nil {
			return 0, startError{err}
		}
	}
	var configuration Configuration
	for isTried := false; !isTried; {
		configuration = b.Configuration(ctx, apps)
		again, err = b.Proxy.Load(ctx, configuration)
		refused, isRefused := errors.AsType[*refusedError](err)
		isTried = !isRefused || !b.exclude(&configuration, refused)
	}
	current := map[Warning]bool{}
	for _, remark := range configuration.Remarks {
		if current[remark] = true; !b.warned[remark] {
			b.Log.Warn().Str("app", remark.App).Msg(remark.Text)
		}
	}
	b.warned = current
	if err != nil {
		if b.isUp || ctx.Err() != nil {
			return 0, err
		}
		return 0, startError{err}
	}
	if !b.isUp {
		b.isUp = true
		b.Log.Info().Str("file", string(b.Proxy.file)).Int("ports", len(configuration.Ports)).Msg("balancer started")
		if b.Up != nil {
			b.Up()
		}
	}
	if (len(b.Certificates) > 0 || b.Domains != nil) && (again == 0 || again > reloadInterval) {
		again = reloadInterval
	}
	return again, nil
}

// served returns the IDs of tasks to which HAProxy currently sends requests. After a restart, the balancer treats them
// as healthy, even if Marathon has no health check results yet.
func (b *Balancer) served(apps []App) map[string]bool {
	running, _ := worker{b.File.admin()}.servers() // Without a running HAProxy, the list is empty.
	names, found := map[string]bool{}, map[string]bool{}
	for server, isUp := range running { // any order: into a map
		names[server.name] = isUp
	}
	for _, one := range apps {
		app := servedApp{App: one}
		for i := range app.Tasks {
			for index := range app.ServicePorts() {
				if server, isThere := app.server(&app.Tasks[i], index); isThere && names[server.name] {
					found[app.Tasks[i].ID] = true
				}
			}
		}
	}
	return found
}

// remember restores the health of tasks without check results. A new leader of Marathon has not checked them yet, so
// their previous health is used.
func (b *Balancer) remember(apps []App) {
	well := map[string]bool{}
	for _, app := range apps {
		for i := range app.Tasks {
			one := &app.Tasks[i]
			if len(one.HealthCheckResults) == 0 && b.well[one.ID] {
				one.HealthCheckResults = []struct{ Alive bool }{{true}}
			}
			if one.Alive() {
				well[one.ID] = true
			}
		}
	}
	b.well = well
}

// taken returns the ports that are used by other processes, and would make HAProxy reject any new configuration. Like
// HAProxy, the test socket shares its port with other sockets of the same user, and it never listens.
func (b *Balancer) taken(ports map[int]string) map[int]error {
	taken := map[int]error{}
	if b.Proxy == nil || b.Proxy.command != "" && os.Getuid() != 0 {
		return taken // Listening will fail anyway, or happen as another user, for whom used ports can't be detected here.
	}
	for port, address := range ports { // any order: entries are independent
		if err := tryPort(address, port); err != nil {
			taken[port] = err
		}
	}
	return taken
}

func tryPort(host string, port int) error {
	address, err := netip.ParseAddr(host)
	if err != nil {
		return err
	}
	family, at := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Port: port, Addr: address.As16()})
	if address.Is4() {
		family, at = unix.AF_INET, &unix.SockaddrInet4{Port: port, Addr: address.As4()}
	}
	socket, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
	return unix.Bind(socket, at)
}
