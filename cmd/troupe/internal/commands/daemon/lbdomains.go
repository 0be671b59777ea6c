package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/balancer"
	"github.com/troupe-project/troupe/cluster/haproxy"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

const (
	proxyBuiltin          = "builtin"
	defaultMaxConnections = 10_000
)

// domainFlags configure how a balancer serves the domains of apps: with the built-in proxy, or as certificates for HAProxy.
type domainFlags struct {
	proxy          string
	certificates   bool
	workDir        string
	statsListener  string
	accessLog      string
	maxConnections uint
	trustedProxies []netip.Prefix
	config         []*string
	way            cli.AccessFlags
	master         cli.MasterFlags
	site           *siteFlags
}

func defineDomainFlags(set *flags.Set) *domainFlags {
	f := &domainFlags{
		proxy: "haproxy", workDir: defaultServiceDir("lb"), statsListener: "127.0.0.1", maxConnections: defaultMaxConnections,
		config: defineConfigFlags(set, "lb"), way: cli.DefineAccessFlags(set).WithoutProxy(), master: cli.DefineMasterFlags(set),
		site: defineSiteFlags(set),
	}
	defer set.Section("Domains")()
	set.TextVar(&f.proxy, "proxy", "haproxy, which serves apps with HAPROXY_* labels, or builtin, which serves apps with domains")
	set.BoolVar(&f.certificates, "domain_certificates", "give HAProxy the certificates of the apps' domains, and let it answer their challenges")
	set.PathVar(&f.workDir, "work_dir", "directory for the copy of routes and certificates")
	set.UintVar(&f.maxConnections, "max_connections", "maximum number of connections of clients, and of requests in progress, with --proxy=builtin")
	set.TextVar(&f.statsListener, "stats_listener", "IP address for --stats_port, or IP:PORT; under the name marathon-lb, the default is --listener")
	set.TextFunc("trusted_proxies", "", "addresses or networks of proxies whose X-Forwarded-For names the client, comma-separated, with --proxy=builtin", f.addTrusted)
	set.TextVar(&f.accessLog, "access_log", "file for a line of JSON per request, or - for the standard output, with --proxy=builtin")
	return f
}

func (f *domainFlags) addTrusted(text string) error {
	if text == "" {
		return nil
	}
	networks, err := pb.ParseNetworks(text)
	f.trustedProxies = append(f.trustedProxies, networks...)
	return err
}

// splitListener separates the port from an address. The port is 0 if there is no valid one.
func splitListener(listener string) (address string, port uint16) {
	host, text, err := net.SplitHostPort(listener)
	number, invalid := strconv.ParseUint(text, 10, 16)
	if err != nil || invalid != nil || number == 0 {
		return listener, 0
	}
	return cmp.Or(host, allAddresses), uint16(number)
}

// statsAddress returns --stats_listener without its port.
func (f *domainFlags) statsAddress() string {
	address, _ := splitListener(f.statsListener)
	return address
}

// checkBuiltin validates the flags for --proxy=builtin.
func (f *balancerFlags) checkBuiltin() error {
	errs := []error{
		when(f.options.HTTP == 0 || f.options.HTTPS == 0, "flags --http_port and --https_port can't be 0 with --proxy=builtin"),
		when(f.domains.maxConnections < 10 || f.domains.maxConnections > 1<<24, "flag --max_connections=%d: expected 10 to %d", f.domains.maxConnections, 1<<24),
		when(f.isDirect() && len(f.marathons) == 0, "flag --marathon: expected http://host:port"),
	}
	for _, name := range []string{
		"group", "haproxy_config", "haproxy", "command", "health_check", "strict_mode", "dont_bind_http_https", "templates", "template_labels",
		"ssl_certs", "dry", "app_id_port", "domain_certificates",
	} {
		isDefault := *f.domains.config[1] != "" && strings.HasPrefix(f.set.Origin(name), *f.domains.config[1]+":") // --defaults is for both proxies.
		errs = append(errs, when(f.set.Changed(name) && !isDefault, "flag --%s is for HAProxy, and can't be used with --proxy=builtin", name))
	}
	return errors.Join(errs...)
}

// isDirect reports whether the feed connects to the addresses in --marathon instead of the leading master.
func (f *balancerFlags) isDirect() bool { return f.set.Changed("marathon") && !f.set.Changed("master") }

// feed returns the source of routes and certificates. It reaches Marathon through the leading master, unless only
// --marathon is set. It sends only the credential of a balancer, whichever one it is given.
func (f *balancerFlags) feed(log zerolog.Logger) (*balancer.Feed, error) {
	d := f.domains
	feed := &balancer.Feed{Host: displayName("localhost"), Name: net.JoinHostPort(f.options.Listener, strconv.Itoa(int(f.options.HTTP))), Transient: isTask(), Dir: d.workDir, Log: log}
	direct := f.isDirect()
	if !direct {
		if _, err := d.master.Find(); err != nil {
			return nil, err
		}
	}
	own, err := d.way.Credential()
	if err != nil {
		return nil, err
	}
	if direct {
		var turn atomic.Uint64
		feed.Find = func(context.Context) (string, error) {
			return strings.TrimSuffix(f.marathons[(turn.Add(1)-1)%uint64(len(f.marathons))], "/"), nil
		}
		feed.Client, err = f.anonymousClient()
		if own == nil && err == nil {
			own, err = f.marathonCredential()
		}
	} else {
		var access cli.Access
		access, err = d.way.Access()
		feed.Client = access.Client
		feed.Find = func(ctx context.Context) (string, error) { return d.findMarathon(ctx, access) }
	}
	if own != nil && err == nil {
		feed.Client = cli.WithCredential(feed.Client, new(own.ForBalancer()))
	}
	return feed, err
}

// findMarathon returns the URL of Marathon at the leading master. Unlike MasterFlags.Leader, it reuses the connections of access,
// because all balancers call it repeatedly during a failover.
func (f *domainFlags) findMarathon(ctx context.Context, access cli.Access) (string, error) {
	source, err := f.master.Source(access)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
	defer cancel()
	var why cli.Complaint
	for now := range source.Watch(ctx, why.Log()) {
		if leader := now.Leader; leader != nil {
			return access.Scheme + "://" + net.JoinHostPort(leader.GetHostname(), fmt.Sprint(leader.GetPort())) + "/services/marathon", nil
		}
	}
	return "", fmt.Errorf("%s: no leading master found%s", source, why.Suffix())
}

// runBuiltin runs the built-in proxy until ctx ends.
func (f *balancerFlags) runBuiltin(ctx context.Context, sockets *socketStore, log zerolog.Logger) error {
	feed, err := f.feed(log)
	if err != nil {
		return cli.UsageError{Err: err}
	}
	o := &f.options
	server := &balancer.Server{Feed: feed, MaxConnections: int(f.domains.maxConnections), Log: log, Listen: func() (plain, secure *net.TCPListener, err error) {
		if plain, err = sockets.listen(o.Listener, o.HTTP); err != nil {
			return nil, nil, &listenError{"the balancer", err, "--http_port or --listener"}
		}
		if secure, err = sockets.listen(o.Listener, o.HTTPS); err != nil {
			plain.Close()
			return nil, nil, &listenError{"the balancer", err, "--https_port or --listener"}
		}
		return plain, secure, nil
	}}
	server.TrustedProxies, server.HandOver = f.domains.trustedProxies, sockets.handOver
	server.AccessLog = f.domains.accessLog
	server.ListenTCP = func(port uint16) (*net.TCPListener, error) { return sockets.listen(o.Listener, port) }
	server.KeepOnly = sockets.keepOnly
	if o.Stats != 0 {
		// Clients must not depend on the metrics, and Prometheus uses the same port.
		if stats, err := listenTCP(f.domains.statsAddress(), o.Stats); err != nil {
			log.Error().Err(&listenError{"the page of metrics", err, "--stats_port or --stats_listener"}).Msg("continuing without metrics")
		} else {
			server.Stats = stats
			server.ProtectStats = func(pages http.Handler) http.Handler { return f.domains.site.protect(pages, log) }
		}
	}
	node.LimitHeap()
	return ended(server.Run(ctx))
}

// listenTCP listens on IPv4 and IPv6 if the address is 0.0.0.0.
func listenTCP(address string, port uint16) (*net.TCPListener, error) {
	listener, err := net.Listen("tcp", net.JoinHostPort(address, strconv.Itoa(int(port))))
	if err != nil {
		return nil, err
	}
	return listener.(*net.TCPListener), nil
}

// thumbprints is the balancer.Consumer for HAProxy, which gets its routes from the labels of apps.
type thumbprints struct{ last atomic.Value }

func (t *thumbprints) Use(_ map[string]*pb.Route, thumbprint string) { t.last.Store(thumbprint) }
func (*thumbprints) Report(to *pb.FetchRoutes)                       { to.Balancer = &pb.Balancer{Haproxy: true} }

// shareCertificates gives HAProxy the certificates of domains until the returned function is called.
func (f *balancerFlags) shareCertificates(ctx context.Context, b *haproxy.Balancer) (stop func(), err error) {
	feed, err := f.feed(b.Log)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var background sync.WaitGroup
	consumer := &thumbprints{}
	feed.Start(ctx, &background, consumer, false)
	b.Up = func() { feed.SetPorts(int(b.HTTP), int(b.HTTPS)) }
	b.Domains = func() haproxy.Domains {
		thumbprint, _ := consumer.last.Load().(string)
		return haproxy.ReadDomains(feed.CertificateDir(), thumbprint)
	}
	return func() { cancel(); background.Wait() }, nil
}

func newBalancerCredentialCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "credential",
		Short: "Print the credential for a load balancer on this host",
		Long: `Print the credential for a load balancer, which only reads routes and certificates. It is derived from the credential of this host, or
from that of a principal in --service_principals, and is valid as long as that one. The service troupe-lb runs this command when it starts.`,
		Args: cli.NoArguments,
	}
	set := flags.On(command.Flags())
	way, master := cli.DefineAccessFlags(set), cli.DefineMasterFlags(set)
	command.RunE = func(command *cobra.Command, _ []string) error {
		if _, err := master.Find(); err != nil {
			return err
		}
		own, err := way.Credential()
		if err != nil {
			return cli.UsageError{Err: err}
		}
		if own == nil || set.Lookup("credential").Value.String() == cli.HostReaderFile {
			return cli.UsageError{Err: errors.New("no credential of a host; set --credential" + cli.HostCredentialHint())}
		}
		derived := own.ForBalancer()
		_, err = fmt.Fprintln(command.OutOrStdout(), derived.Principal, derived.Secret)
		return err
	}
	return command
}

// localDomains serves the domains of a local cluster's apps. Its ports stay closed until an app has a domain.
type localDomains struct {
	set           *flags.Set
	plain, secure *uint16
}

func defineLocalDomains(set *flags.Set) localDomains {
	return localDomains{
		set:    set,
		plain:  set.Uint16("domain_port", 8000, "HTTP port for apps with a domain, such as shop.localhost; by default, any port if it is in use"),
		secure: set.Uint16("domain_https_port", 8443, "HTTPS port for apps with a domain and their own certificate"),
	}
}

// serve runs the built-in proxy for a Marathon instance until ctx ends.
func (d localDomains) serve(ctx context.Context, marathon *marathonFlags, address, ip, dir string, log zerolog.Logger) {
	listen := func(flag string, port uint16) (*net.TCPListener, error) {
		listener, err := listenTCP(ip, port)
		if err != nil && !d.set.Changed(flag) {
			return listenTCP(ip, 0)
		}
		return listener, inFlag(flag, err)
	}
	quiet := log.Level(zerolog.ErrorLevel) // Marathon is in the same process, so it is unavailable only while it starts.
	feed := &balancer.Feed{Client: &http.Client{Transport: &http.Transport{}}, Host: hostname("localhost"), Transient: true, Dir: dir, Log: quiet}
	feed.Find = func(context.Context) (string, error) { return "http://" + address, nil }
	if user, err := login("http_credentials", marathon.credentials); err == nil {
		feed.Client = cli.WithCredential(feed.Client, new(user.ForBalancer()))
	}
	server := &balancer.Server{Feed: feed, OnDemand: true, MaxConnections: defaultMaxConnections, Log: log, Listen: func() (plain, secure *net.TCPListener, err error) {
		if plain, err = listen("domain_port", *d.plain); err != nil {
			return nil, nil, err
		}
		if secure, err = listen("domain_https_port", *d.secure); err != nil {
			plain.Close()
		}
		return plain, secure, err
	}}
	server.ListenTCP = func(port uint16) (*net.TCPListener, error) { return listenTCP(ip, port) }
	if err := ended(server.Run(ctx)); err != nil {
		log.Error().Err(err).Msg("domains are not served")
	}
}
