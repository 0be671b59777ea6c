package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"github.com/rs/zerolog"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cluster/dns"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// localService is an additional daemon on a local cluster.
type localService struct {
	name   string // for messages
	flag   string
	wanted *bool
	ports  func() []localPort
	// missing returns an error if this machine lacks a requirement, with the way to install it. It can be nil.
	missing func() error
	// run runs the service until ctx ends. It calls tell with the address and an example once the service answers.
	run func(ctx context.Context, master string, log zerolog.Logger, tell func(where string)) error
}

// serviceEnded is the reason for the cluster's end if one of its services has ended.
type serviceEnded struct {
	name string
	err  error
}

func (e serviceEnded) Error() string { return fmt.Sprintf("%s stopped: %v", e.name, e.err) }
func (e serviceEnded) Unwrap() error { return e.err }

// refuseServices returns an error for flags that can't be used with a command.
func (f *localFlags) refuseServices() error {
	for _, service := range f.services {
		if *service.wanted {
			return fmt.Errorf("flag --%s can't be used with a command", service.flag)
		}
	}
	return when(*f.all, "flag --all can't be used with a command")
}

// chooseServices enables all services with --all. It returns a message about those with missing requirements.
func (f *localFlags) chooseServices() (leftOut string, err error) {
	for _, service := range f.services {
		var lack error
		if service.missing != nil && (*f.all || *service.wanted) {
			lack = service.missing()
		}
		switch {
		case lack != nil && *service.wanted:
			return "", inFlag(service.flag, lack)
		case lack != nil:
			leftOut += fmt.Sprintf("%s was not started: %v.\n", service.name, lack)
		case *f.all:
			*service.wanted = true
		}
	}
	return leftOut, f.checkBalancer()
}

// startServices starts the enabled services, and returns their addresses for the user. They run until the returned
// function is called. If one ends by itself, the context ends too.
func (f *localFlags) startServices(ctx context.Context, master string, log zerolog.Logger) (running context.Context, addresses string, end func()) {
	running, cancel := context.WithCancelCause(ctx)
	var all sync.WaitGroup
	for _, service := range f.services {
		if !*service.wanted || running.Err() != nil {
			continue
		}
		answers := make(chan string, 1)
		all.Go(func() {
			err := service.run(running, master, log.With().Str("node", service.flag).Logger(), func(where string) { answers <- where })
			cancel(serviceEnded{service.name, cmp.Or(err, errors.New("unexpected exit"))})
		})
		select {
		case where := <-answers:
			addresses += service.name + " is at " + where + ".\n"
		case <-running.Done():
		}
	}
	return running, addresses, func() { cancel(nil); all.Wait() }
}

// reasonForEnd returns the reason for the cluster's end: its own error, or the end of a service.
func reasonForEnd(running context.Context, err error) error {
	if service, is := errors.AsType[serviceEnded](context.Cause(running)); is && err == nil {
		return service
	}
	return err
}

// defineMarathon defines the Marathon of a local cluster.
func (f *localFlags) defineMarathon(set *flags.Set) localService {
	port := set.Uint16("marathon_port", 8080, "Marathon API port; 0: any")
	domains := defineLocalDomains(set)
	f.marathon = set.Bool("marathon", false, "run Marathon on the cluster")
	return localService{
		name: "Marathon", flag: "marathon", wanted: f.marathon,
		ports: func() []localPort { return []localPort{{flag: "marathon_port", number: *port}} },
		run: func(ctx context.Context, master string, log zerolog.Logger, tell func(where string)) error {
			line := append(f.framework("marathon", master, *port), "--zk=", "--acme_directory=")
			if *f.balancer {
				line = append(line, fmt.Sprintf("--local_port_min=%d", *f.balancerPort+1), fmt.Sprintf("--local_port_max=%d", *f.balancerPort+appPorts))
			}
			marathon, err := parseFlags(newMarathonFlags, line)
			if err != nil {
				return cli.UsageError{Err: err}
			}
			ctx, cancel := context.WithCancel(ctx)
			var serving sync.WaitGroup
			defer serving.Wait()
			defer cancel()
			return marathon.start(ctx, log, func(at string) {
				serving.Go(func() { domains.serve(ctx, marathon, at, *f.ip, filepath.Join(*f.workDir, "domains"), log) })
				f.marathonAt = at
				tell(fmt.Sprintf("http://%s; try `troupe app run hello --command='while echo hello; do sleep 1; done' --marathon=%[1]s`", at))
			})
		},
	}
}

// framework returns the command line of a framework daemon for this cluster.
func (f *localFlags) framework(daemon, master string, port uint16) []string {
	return append(f.below(daemon), "--master="+master, "--conf_dir=", "--work_dir="+filepath.Join(*f.workDir, daemon), "--mesos_authentication_principal="+daemon,
		"--http_address="+*f.ip, "--hostname="+*f.ip, fmt.Sprintf("--http_port=%d", port))
}

// defineChronos defines the Chronos of a local cluster. It uses the port of Chronos packages, since Marathon uses the
// other one.
func (f *localFlags) defineChronos(set *flags.Set) localService {
	port := set.Uint16("chronos_port", 4400, "Chronos API port; 0: any")
	return localService{
		name: "Chronos", flag: "chronos", wanted: set.Bool("chronos", false, "run Chronos on the cluster"),
		ports: func() []localPort { return []localPort{{flag: "chronos_port", number: *port}} },
		run: func(ctx context.Context, master string, log zerolog.Logger, tell func(where string)) error {
			chronos, err := parseFlags(newChronosFlags, append(f.framework("chronos", master, *port), "--zk_hosts="))
			if err != nil {
				return cli.UsageError{Err: err}
			}
			return chronos.start(ctx, log, func(at string) {
				tell(fmt.Sprintf("http://%s; try `troupe job add hello --schedule=R//PT1M --command='echo hello' --chronos=%[1]s`", at))
			})
		},
	}
}

// defineDNS defines the DNS server of a local cluster, on an unprivileged port. It doesn't forward queries for other
// names, since it is never the only name server.
func (f *localFlags) defineDNS(set *flags.Set) localService {
	port := set.Uint16("dns_port", 8053, "DNS port; 0: any")
	pages := set.Uint16("dns_http_port", 8123, "DNS API port; 0: any")
	return localService{
		name: "DNS", flag: "dns", wanted: set.Bool("dns", false, "serve DNS names for tasks"),
		ports: func() []localPort {
			return []localPort{{flag: "dns_port", number: *port, packets: true}, {flag: "dns_http_port", number: *pages}}
		},
		run: func(ctx context.Context, master string, log zerolog.Logger, tell func(where string)) error {
			// As in `troupe dns`, ignore variables such as MESOS_DOMAIN, which belong to other daemons.
			names := newDNSFlags(flags.On(pflag.NewFlagSet("dns", pflag.ContinueOnError)))
			err := names.set.Parse([]string{
				"--master=" + master, "--external_on=false", "--listener=" + *f.ip, "--http_listener=" + *f.ip,
				fmt.Sprintf("--port=%d", *port), fmt.Sprintf("--http_port=%d", *pages),
			})
			if err == nil {
				err = names.derive()
			}
			if err != nil {
				return cli.UsageError{Err: err}
			}
			return names.run(ctx, log, func(server *dns.Server, pages net.Listener) {
				host, port, _ := net.SplitHostPort(server.Address())
				tell(fmt.Sprintf("%s, and its API at http://%s; try `dig -p %s @%s leader.mesos`", server.Address(), pages.Addr(), port, host))
			})
		},
	}
}

// appPorts is the number of ports for apps after the balancer's own port.
const appPorts = 999

// defineBalancer defines the load balancer of a local cluster. It serves all apps of the local Marathon on unprivileged
// ports.
func (f *localFlags) defineBalancer(set *flags.Set) localService {
	port := set.Uint16("lb_port", 9999, "port for requests to apps by name; the following ports are the service ports of apps")
	stats := set.Uint16("lb_stats_port", 9090, "port of HAProxy's statistics page and metrics; 0: none")
	f.balancerPort = port
	f.balancer = set.Bool("lb", false, "run HAProxy as a load balancer for Marathon apps")
	return localService{
		name: "The load balancer", flag: "lb", wanted: f.balancer,
		ports: func() []localPort {
			left, err := net.Dial("unix", f.proxyFile()+".sock")
			if err == nil {
				left.Close()
			}
			return []localPort{{flag: "lb_port", number: *port, left: err == nil}, {flag: "lb_stats_port", number: *stats, left: err == nil}}
		},
		missing: func() error {
			if _, err := findHAProxy(); err != nil {
				return errors.New("HAProxy is not installed; run `apt-get install haproxy`")
			}
			return nil
		},
		run: func(ctx context.Context, _ string, log zerolog.Logger, tell func(where string)) error {
			if err := os.MkdirAll(filepath.Dir(f.proxyFile()), 0o700); err != nil {
				return err
			}
			balancer := newBalancerFlags(flags.On(pflag.NewFlagSet("lb", pflag.ContinueOnError)))
			program, _ := findHAProxy() // It is installed.
			err := balancer.set.Parse([]string{
				"--group=*", "--marathon=http://" + f.marathonAt, "--listener=" + *f.ip, "--haproxy=" + program, "--haproxy_config=" + f.proxyFile(),
				fmt.Sprintf("--http_port=%d", *port), fmt.Sprintf("--stats_port=%d", *stats), "--app_id_port=0",
			})
			if err = cmp.Or(err, balancer.set.Refused()); err != nil {
				return cli.UsageError{Err: err}
			}
			b, err := balancer.balancer(log)
			if err != nil {
				return cli.UsageError{Err: err}
			}
			b.Up = func() {
				where := "http://" + dns.Address(*f.ip, *port)
				if *stats != 0 {
					where += fmt.Sprintf("; try `curl http://%s/metrics`", dns.Address(*f.ip, *stats))
				}
				tell(where)
			}
			return b.Run(ctx)
		},
	}
}

// checkBalancer returns an error if the flags leave the balancer without apps or ports.
func (f *localFlags) checkBalancer() error {
	if !*f.balancer {
		return nil
	}
	const highest = 65535 - appPorts
	return errors.Join(
		when(!*f.marathon, "flag --lb requires --marathon"),
		when(*f.balancerPort == 0 || *f.balancerPort > highest, "flag --lb_port=%d: expected 1 to %d; apps use the ports after it", *f.balancerPort, highest))
}

func (f *localFlags) proxyFile() string { return filepath.Join(*f.workDir, "lb", "haproxy.cfg") }

// findHAProxy also looks in Debian's installation directory, which isn't in every user's PATH.
func findHAProxy() (string, error) {
	program, err := exec.LookPath("haproxy")
	for _, path := range []string{"/usr/sbin/haproxy", "/usr/local/sbin/haproxy"} {
		if err != nil {
			program, err = exec.LookPath(path)
		}
	}
	return program, err
}
