package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"strings"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/haproxy"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/messages/calls"
)

// balancerFlags are the supported flags of marathon-lb, and additional ones for addresses and ports that are fixed in
// marathon-lb.
type balancerFlags struct {
	set *flags.Set
	*loggingFlags
	options                      haproxy.Options
	marathons                    []string
	program, file, command       string
	credentials, credentialsFile string
	authority                    string // file with certificates
	noVirtualHosts               bool
	templates                    string // directory
	dry, healthy                 *bool
	domains                      *domainFlags
}

func newBalancerFlags(set *flags.Set) *balancerFlags {
	f := &balancerFlags{
		set: set, loggingFlags: defineLoggingFlags(set), program: "haproxy", file: "/etc/haproxy/haproxy.cfg",
		options: haproxy.Options{Listener: "0.0.0.0", HTTP: 80, HTTPS: 443, AppID: 9091, Stats: 9090},
	}
	o := &f.options
	f.domains = defineDomainFlags(set)
	set.Gather(f.check)
	set.TextFuncP("marathon", "m", "", "Marathon URL, http://host:port; comma-separated or repeated for several instances (default: "+
		defaultMarathon+")", f.addMarathons)
	set.TextFunc("group", "", "HAPROXY_GROUP label of the apps to serve; comma-separated or repeated for several; *: all apps",
		func(text string) error { o.Groups = append(o.Groups, cli.SplitList(text)...); return nil })
	set.PathVar(&f.file, "haproxy_config", "path to write the HAProxy configuration to")
	set.TextVar(&f.program, "haproxy", "path of the HAProxy program")
	set.TextFuncP("command", "c", "", "command that reloads a running HAProxy, such as: systemctl reload haproxy "+
		"(default: run HAProxy as a child process)", func(text string) error { f.command = text; return nil })
	f.healthy = set.BoolP("health_check", "H", false, "exclude tasks unless their health checks pass")
	set.BoolVar(&o.Strict, "strict_mode", "serve only ports that a HAPROXY_{n}_ENABLED label enables")
	set.BoolVar(&f.noVirtualHosts, "dont_bind_http_https", "serve only service ports, no virtual hosts")
	set.TextVar(&f.templates, "templates", "directory with templates for parts of the configuration, in files such as HAPROXY_BACKEND_HEAD")
	set.BoolVar(&o.TemplateLabels, "template_labels", "also use templates from app labels, which lets anyone who deploys apps add HAProxy directives")
	set.TextFunc("ssl_certs", "", "PEM files with certificates and keys, or directories of them, comma-separated (default: no HTTPS)",
		func(text string) error { o.Certificates = cli.SplitList(text); return nil })
	f.dry = set.BoolP("dry", "d", false, "print the configuration without applying it")
	set.TextVar(&f.credentials, "auth_credentials", "Marathon credentials: user:password")
	set.TextVar(&f.credentialsFile, "marathon_auth_credential_file", "file with Marathon credentials: user:password")
	set.PathVar(&f.authority, "marathon_ca_cert", "CA certificates (PEM) to verify Marathon with (default: the system's)")
	set.TextVar(&o.Listener, "listener", "IP address to listen on")
	set.Uint16Var(&o.HTTP, "http_port", "HTTP port for virtual hosts")
	set.Uint16Var(&o.HTTPS, "https_port", "HTTPS port for virtual hosts")
	set.Uint16Var(&o.AppID, "app_id_port", "port that routes by the header X-Marathon-App-Id; 0: none")
	set.Uint16Var(&o.Stats, "stats_port", "port of the metrics, and of HAProxy's statistics page; 0: none")
	set.Secret("auth_credentials")
	set.Alias("log_level", "logging_level")
	set.BoolP("sse", "s", true, "")
	set.Lookup("sse").Hidden = true // The event stream is always used.
	unusedByBalancer.Define(set)
	return f
}

const defaultMarathon = "http://127.0.0.1:8080"

func (f *balancerFlags) addMarathons(text string) error {
	for _, item := range cli.SplitList(text) {
		if !strings.Contains(item, "://") {
			item = "http://" + item
		}
		address, err := url.Parse(item)
		if err != nil || address.Host == "" || address.Scheme != "http" && address.Scheme != "https" {
			return errors.New("expected http://host:port")
		}
		f.marathons = append(f.marathons, item)
	}
	return nil
}

func (f *balancerFlags) check() error {
	o := &f.options
	o.Healthy = *f.healthy
	_, wrongListener := netip.ParseAddr(o.Listener)
	common := errors.Join(unusedByBalancer.Check(f.set), f.set.OneOf("proxy", "haproxy", proxyBuiltin),
		when(wrongListener != nil, "flag --listener=%s: expected an IP address", o.Listener))
	if _, port := splitListener(f.domains.statsListener); port != 0 && f.set.Changed("stats_port") {
		common = errors.Join(common, when(port != o.Stats, "flag --stats_listener=%s has another port than --stats_port=%d", f.domains.statsListener, o.Stats))
	} else if port != 0 {
		o.Stats = port
	}
	if f.domains.proxy == proxyBuiltin {
		return errors.Join(common, f.checkBuiltin())
	}
	if f.set.Changed("stats_listener") || !hasOriginalName() {
		_, wrong := netip.ParseAddr(f.domains.statsAddress())
		common = errors.Join(common, when(wrong != nil, "flag --stats_listener=%s: expected an IP address, or IP:PORT", f.domains.statsListener))
		o.StatsListener = f.domains.statsAddress()
	}
	if f.noVirtualHosts {
		o.HTTP, o.HTTPS = 0, 0
	}
	if len(o.Certificates) == 0 && !f.domains.certificates {
		o.HTTPS = 0
	}
	return errors.Join(common,
		when(f.domains.accessLog != "" || f.domains.trustedProxies != nil, "flags --access_log and --trusted_proxies require --proxy=builtin; for HAProxy, use --templates"),
		when(len(o.Groups) == 0, "flag --group is required; --group='*' serves all apps"),
		inFlag("haproxy_config", haproxy.File(f.file).Check()))
}

// client returns the HTTP client for Marathon.
func (f *balancerFlags) client() (*http.Client, error) {
	client, err := f.anonymousClient()
	if err != nil {
		return nil, err
	}
	user, err := f.marathonCredential()
	return cli.WithCredential(client, user), err
}

func (f *balancerFlags) anonymousClient() (*http.Client, error) {
	return clientTrusting("marathon_ca_cert", f.authority)
}

// marathonCredential returns nil if there is none.
func (f *balancerFlags) marathonCredential() (*access.Credential, error) {
	flag, text := "auth_credentials", f.credentials
	if f.credentialsFile != "" {
		content, err := os.ReadFile(f.credentialsFile)
		if err != nil {
			return nil, inFlag("marathon_auth_credential_file", err)
		}
		flag, text = "marathon_auth_credential_file", strings.TrimSpace(string(content))
	}
	if text == "" {
		return nil, nil
	}
	user, err := login(flag, text)
	return &user, err
}

// sources returns the ways in which HAProxy's balancer reaches Marathon. With the credential of a balancer and no settings
// for Marathon, as in the service troupe-lb, it goes through the leading master.
func (f *balancerFlags) sources(log zerolog.Logger) (sources []haproxy.Marathon, err error) {
	host, query := displayName("localhost"), url.Values{}
	if !f.options.Strict { // Marathon tells users which service ports are served.
		query.Set("haproxy_groups", strings.Join(f.options.Groups, ","))
	}
	if f.marathons == nil && f.credentials+f.credentialsFile == "" && f.set.Changed("credential") {
		own, err := f.domains.way.Credential()
		if err != nil {
			return nil, err
		}
		if own != nil && (access.Principal{Name: own.Principal}).IsBalancer() {
			feed, err := f.feed(log)
			if err != nil {
				return nil, err
			}
			if !isTask() {
				query.Set("host", host)
			}
			return []haproxy.Marathon{{Client: feed.Client, Find: feed.Find, Query: query}}, nil
		}
	}
	client, err := f.client()
	if err != nil {
		return nil, err
	}
	if f.marathons == nil {
		f.marathons = []string{defaultMarathon}
	}
	header := serviceHeader("lb", host)
	if header != nil {
		header[calls.ServicePortHeader] = strconv.Itoa(int(f.options.HTTP))
	}
	for _, address := range f.marathons {
		sources = append(sources, haproxy.Marathon{Client: client, Address: address, Header: header, Query: query})
	}
	return sources, nil
}

// balancer creates the balancer according to the flags.
func (f *balancerFlags) balancer(log zerolog.Logger) (*haproxy.Balancer, error) {
	var err error
	b := &haproxy.Balancer{Options: f.options, Log: log}
	if b.Templates, err = haproxy.ReadTemplates(f.templates, os.Environ()); err != nil {
		return nil, inFlag("templates", err)
	}
	if b.Marathons, err = f.sources(log); err != nil {
		return nil, err
	}
	b.File = haproxy.File(f.file)
	if *f.dry {
		return b, nil
	}
	program, err := exec.LookPath(f.program)
	if err != nil {
		return nil, fmt.Errorf("flag --haproxy: %w; is HAProxy installed?", err)
	}
	if err := haproxy.CheckVersion(context.Background(), program); err != nil {
		return nil, inFlag("haproxy", err)
	}
	b.Proxy = haproxy.NewProxy(program, b.File, f.command, log)
	return b, nil
}

func newBalancerCommand(line []string) *cobra.Command {
	command := &cobra.Command{
		Use:   "lb",
		Short: "Load-balance Marathon apps, with the built-in proxy or HAProxy",
		Long: `Load-balance requests to Marathon apps with HAProxy. The marathon-lb labels of an app select its host names and ports.

HAProxy must be installed. Its configuration is updated whenever tasks start or stop, without dropping requests.

With --proxy=builtin, serve the domains of apps (troupe app run --domain) by HTTPS instead, without HAProxy. The service troupe-lb does this.`,
		Example: `  troupe lb --marathon=http://10.0.0.1:8080 --group=external
  troupe lb --marathon=http://10.0.0.1:8080 --group='*' --dry
  troupe lb --proxy=builtin`,
	}
	if onlyListed(command, line) {
		return command
	}
	command.AddCommand(newBalancerCredentialCommand())
	f := newBalancerFlags(flags.On(command.Flags()))
	command.Args = func(command *cobra.Command, args []string) error {
		// marathon-lb accepts several addresses after one --marathon.
		for i, arg := range args {
			if !f.set.Changed("marathon") || !strings.Contains(arg, "://") {
				return cli.NoArguments(command, args[i:])
			}
		}
		return f.addMarathons(strings.Join(args, ","))
	}
	command.RunE = func(command *cobra.Command, _ []string) error {
		sockets := takeSockets() // If the settings are invalid, the ports must close.
		if _, err := f.set.Complete(nil, f.domains.config...); err != nil {
			return cli.UsageError{Err: err}
		}
		log, _, err := f.open("lb")
		if err != nil {
			return cli.UsageError{Err: err}
		}
		if f.domains.proxy == proxyBuiltin {
			surviveHangup(log)
			return f.runBuiltin(command.Context(), sockets, log)
		}
		sockets.keepOnly(nil)
		b, err := f.balancer(log)
		if err != nil {
			return cli.UsageError{Err: err}
		}
		b.User, b.Group = unprivileged()
		if *f.dry {
			return printConfiguration(command, b)
		}
		if f.domains.certificates {
			stop, err := f.shareCertificates(command.Context(), b)
			if err != nil {
				return cli.UsageError{Err: err}
			}
			defer stop()
		}
		surviveHangup(log)
		node.LimitHeap()
		return ended(b.Run(command.Context()))
	}
	return command
}

// unprivileged returns the user and group for HAProxy's worker processes when it is started by root; "" if there is no
// such user.
func unprivileged() (name, group string) {
	if os.Getuid() != 0 {
		return "", ""
	}
	for _, name := range []string{"haproxy", "nobody"} {
		if account, err := user.Lookup(name); err == nil {
			if group, err := user.LookupGroupId(account.Gid); err == nil {
				return account.Username, group.Name
			}
		}
	}
	return "", ""
}

// printConfiguration prints the configuration for HAProxy, and the reasons why apps are missing.
func printConfiguration(command *cobra.Command, b *haproxy.Balancer) error {
	apps, err := b.Marathons[0].Apps(command.Context())
	if err != nil {
		return err
	}
	configuration := b.Configuration(command.Context(), apps)
	for _, remark := range configuration.Remarks {
		b.Log.Warn().Str("app", remark.App).Msg(remark.Text)
	}
	_, err = fmt.Fprint(command.OutOrStdout(), configuration.Text)
	return err
}
