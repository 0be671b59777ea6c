package daemon

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/miekg/dns"

	clusterdns "github.com/troupe-project/troupe/cluster/dns"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// dnsFlags are the settings of Mesos-DNS. Each key in its config.json corresponds to a flag, except for underscores and
// case.
type dnsFlags struct {
	set *flags.Set
	*loggingFlags
	way            cli.AccessFlags
	master         cli.MasterFlags
	file, defaults string
	config         clusterdns.Config
	authentication string
	site           *siteFlags
}

// dnsConfigFile is the default configuration file of Mesos-DNS, in the working directory.
const dnsConfigFile = "config.json"

func newDNSFlags(set *flags.Set) *dnsFlags {
	defer set.Section("")()
	f := &dnsFlags{set: set, loggingFlags: defineLoggingFlags(set), way: cli.DefineAccessFlags(set).WithoutProxy(), master: cli.DefineMasterFlags(set), config: clusterdns.DefaultConfig()}
	f.site = defineSiteFlags(set)
	c := &f.config
	if !hasOriginalName() {
		c.Listener, c.HTTPListener = loopbackIP, loopbackIP
	}
	set.PathVar(&f.file, "config", "Mesos-DNS configuration file (default: "+dnsConfigFile+", if it exists)")
	set.PathVar(&f.defaults, "defaults", "file in the same format with defaults for settings that --config doesn't have")
	set.TextFunc("domain", c.Domain, "domain suffix of all names", flags.Into(&c.Domain, clusterdns.ParseDomain))
	set.TextVar(&c.Listener, "listener", "IP address to listen on for DNS queries")
	set.Uint16Var(&c.Port, "port", "DNS port")
	set.TextVar(&c.HTTPListener, "http_listener", "IP address to listen on for API requests")
	set.Uint16Var(&c.HTTPPort, "http_port", "API port")
	set.BoolVar(&c.DNSOn, "dns_on", "serve DNS")
	set.BoolVar(&c.HTTPOn, "http_on", "serve the HTTP API")
	set.BoolVar(&c.EnumerationOn, "enumeration_on", "enable the API endpoint that lists all names")
	set.Uint32Var(&c.TTL, "ttl", "time to live of answers in seconds")
	set.Uint16Var(&c.SRVRecordDefaultWeight, "srv_record_default_weight", "weight of SRV records")
	set.TextFunc("ip_sources", "netinfo,mesos,host", "sources of task addresses, first match wins: netinfo (container networks), mesos, docker (labels), host (agent)",
		func(text string) (err error) {
			c.IPSources, err = clusterdns.ParseSources(cli.SplitList(text))
			return err
		})
	set.BoolVar(&c.EnforceRFC952, "enforce_rfc952", "limit labels to RFC 952: at most 24 characters, starting with a letter")
	set.TextFunc("masters", "", "masters to name master0, master1 and so on: IP:port,… (default: from --master)",
		func(text string) error { c.Masters = cli.SplitList(text); return nil })

	set.Section("External name servers")
	set.BoolVar(&c.ExternalOn, "external_on", "forward queries for other domains to external name servers")
	set.TextFunc("resolvers", "", "external name servers: IP or IP:port, comma-separated (default: from /etc/resolv.conf)", flags.Into(&c.Resolvers, parseResolvers))
	set.JSONFunc("zone_resolvers", `name servers for specific zones, in JSON: {"example.com":["10.0.0.1"]}`, flags.Into(&c.ZoneResolvers, parseZones))
	set.Uint32Var(&c.Timeout, "timeout", "timeout for queries to external name servers, in seconds")
	set.BoolVar(&c.RecurseOn, "recurse_on", "set the recursion-available bit in answers")
	set.BoolVar(&c.SetTruncateBit, "set_truncate_bit", "set the truncation bit in shortened answers, so that clients retry over TCP")

	set.Section("SOA record")
	set.TextVar(&c.SOAMname, "soa_mname", "primary name server")
	set.TextVar(&c.SOARname, "soa_rname", "mailbox of the administrator")
	set.Uint32Var(&c.SOARefresh, "soa_refresh", "refresh interval for secondary servers, in seconds")
	set.Uint32Var(&c.SOARetry, "soa_retry", "retry interval for secondary servers, in seconds")
	set.Uint32Var(&c.SOAExpire, "soa_expire", "expiration time for secondary servers, in seconds")

	set.Section("Cluster connection")
	set.Uint32Var(&c.ZkDetectionTimeout, "zk_detection_timeout", "exit if no leading master is found within this many seconds; 0: never")

	set.Uint32Var(&c.RefreshSeconds, "refresh_seconds", "polling interval for data without events, such as standby masters, in seconds")
	set.Uint32Var(&c.StateTimeoutSeconds, "state_timeout_seconds", "timeout for reading the state of masters before Mesos 1.1, in seconds")

	set.TextVar(&f.authentication, "mesos_authentication", "")
	set.JSONFunc("mesos_credentials", "", f.takeCredentials)
	set.Uint32Var(&c.SOAMinttl, "soa_minttl", "")
	set.Text("iam_config_file", "", "")
	// The first two are only for the file; use --credential on the command line. The others have no effect.
	for _, name := range []string{"mesos_authentication", "mesos_credentials", "soa_minttl", "iam_config_file"} {
		set.Lookup(name).Hidden = true
	}
	set.Secret("mesos_credentials")
	set.Gather(f.check)
	return f
}

// complete reads the file and returns unknown settings.
func (f *dnsFlags) complete() (unknown []string, err error) {
	if _, err := os.Stat(dnsConfigFile); err == nil && f.file == "" {
		f.file = dnsConfigFile
	}
	if f.file != "" {
		if unknown, err = readDNSConfig(f.set, f.file); err != nil {
			return nil, err
		}
		f.config.File = f.file
	}
	if f.defaults != "" {
		if _, err = readDNSConfig(f.set, f.defaults); err != nil {
			return nil, err
		}
	}
	return unknown, f.derive()
}

// derive sets values that depend on the flags.
func (f *dnsFlags) derive() (err error) {
	if err := f.set.Refused(); err != nil {
		return err
	}
	if _, err := f.master.Find(); err != nil {
		return err
	}
	if strings.HasPrefix(*f.master.Value, zookeeper.Scheme) {
		f.config.Zk = zookeeper.Hide(*f.master.Value)
	}
	if f.config.Resolvers == nil && f.config.ExternalOn {
		f.config.Resolvers, err = hostResolvers()
	}
	return err
}

func (f *dnsFlags) check() error {
	c := &f.config
	_, noListener := clusterdns.ParseResolver(c.Listener)
	_, noPages := clusterdns.ParseResolver(c.HTTPListener)
	return errors.Join(
		f.set.OneOf("mesos_authentication", "", "basic"),
		f.set.OneOf("iam_config_file", ""),
		when(noListener != nil, "flag --listener=%s: expected an IP address", c.Listener),
		when(noPages != nil, "flag --http_listener=%s: expected an IP address", c.HTTPListener),
		when(!c.DNSOn && !c.HTTPOn, "flags --dns_on and --http_on: at least one must be enabled"),
		when(c.ExternalOn && c.Timeout == 0, "flag --timeout=0: must be greater than zero"),
		when(c.RefreshSeconds == 0 || c.StateTimeoutSeconds == 0, "flags --refresh_seconds and --state_timeout_seconds: must be greater than zero"),
		when(!isName(c.SOAMname), "flag --soa_mname=%s: expected a name, such as ns1.mesos", c.SOAMname),
		when(!isName(c.SOARname), "flag --soa_rname=%s: expected a mailbox, such as root@example.com", c.SOARname),
		inFlag("zone_resolvers", c.CheckZones()),
	)
}

func isName(text string) bool {
	_, valid := dns.IsDomainName(text)
	return valid && text != ""
}

func (f *dnsFlags) takeCredentials(text string) error {
	var one struct{ Principal, Secret string }
	if text == "" {
		return nil
	}
	if err := json.Unmarshal([]byte(text), &one); err != nil {
		return errors.New(`expected {"principal":"…","secret":"…"}`)
	}
	if one.Principal+one.Secret != "" { // The example configuration of Mesos-DNS has empty ones.
		f.set.SetLogin(one.Principal, one.Secret)
	}
	return nil
}

func parseResolvers(text string) (resolvers []string, err error) {
	for _, item := range cli.SplitList(text) {
		resolver, err := clusterdns.ParseResolver(item)
		if err != nil {
			return nil, err
		}
		if slices.Contains(resolvers, resolver) {
			return nil, fmt.Errorf("duplicate name server %s", item)
		}
		resolvers = append(resolvers, resolver)
	}
	return resolvers, nil
}

func parseZones(text string) (map[string][]string, error) {
	var given map[string][]string
	if err := json.Unmarshal([]byte(text), &given); err != nil {
		return nil, errors.New(`expected {"ZONE":["IP",…],…}`)
	}
	zones := map[string][]string{}
	for name, list := range given {
		zone, err := clusterdns.ParseDomain(name)
		if err != nil {
			return nil, err
		}
		if len(list) == 0 {
			return nil, fmt.Errorf("no name server for %s", name)
		}
		for _, item := range list {
			resolver, err := clusterdns.ParseResolver(item)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			zones[zone] = append(zones[zone], resolver)
		}
	}
	return zones, nil
}

// hostResolvers returns the name servers of this host, except for the host itself, which may be this program.
func hostResolvers() ([]string, error) {
	host, err := dns.ClientConfigFromFile("/etc/resolv.conf")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("find external name servers: %w; set --resolvers or --no-external-on", err)
	}
	var found []string
	for _, server := range host.Servers {
		if resolver, err := clusterdns.ParseResolver(server); err == nil && !clusterdns.IsOwn(server) {
			found = append(found, resolver)
		}
	}
	return found, nil
}
