package haproxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/messages/pattern"
)

// label is a marathon-lb label for a port. Its name begins with HAPROXY_ and the index of the port.
type label struct {
	name string
	// take applies the value to the service. If it returns an error, it has applied only the valid part.
	take func(s *service, value string) error
	// ifInvalid is called if the label has no effect, and restricts access if necessary. It returns a description of
	// the consequence.
	ifInvalid func(s *service) string
	// needs returns what is missing for the label to have an effect. nil: nothing is required.
	needs func(s *service) string
}

func ignore(*service) string { return "" }

// closePort is used for labels that control access to the service port. The app remains available through virtual
// hosts.
func closePort(s *service) string {
	s.isClosed = true
	return "; the service port is not open"
}

// lock is used for labels that restrict access.
func lock(s *service) string {
	s.isLocked = true
	return "; all requests are denied"
}

func needsHTTP(s *service) string {
	if s.mode == "http" {
		return ""
	}
	return fmt.Sprintf("HAPROXY_%d_MODE=http", s.index)
}

func needsHost(s *service) string {
	if len(s.hosts) > 0 {
		return needsHTTP(s)
	}
	return fmt.Sprintf("HAPROXY_%d_VHOST", s.index)
}

// labels contains all labels for ports, in the order of docs/mesos/balancer.md.
var labels = []label{
	{name: "GROUP", ifInvalid: ignore, take: func(s *service, value string) error { s.groups = list(value); return nil }},
	{name: "ENABLED", ifInvalid: ignore, take: func(s *service, value string) error { return parseSwitch(value, &s.isOn) }},
	{name: "VHOST", needs: needsHTTP, ifInvalid: ignore, take: func(s *service, value string) (err error) {
		s.hosts, err = valid(list(strings.ToLower(value)), virtual(), "host names, separated by commas")
		return err
	}},
	{name: "PATH", needs: needsHost, ifInvalid: ignore, take: func(s *service, value string) (err error) {
		paths := strings.Fields(value)
		s.ignoreCase = len(paths) > 1 && paths[0] == "-i"
		if s.ignoreCase {
			paths = paths[1:]
		}
		s.paths, err = valid(paths, urlPath(), "paths such as /shop, separated by spaces")
		return err
	}},
	{name: "BACKEND_WEIGHT", needs: needsHost, ifInvalid: ignore, take: func(s *service, value string) error {
		weight, err := strconv.Atoi(value)
		if err != nil {
			return fmt.Errorf("%q: expected a number", short(value))
		}
		s.weight = &weight
		return nil
	}},
	{name: "PORT", ifInvalid: ignore, take: func(s *service, value string) error {
		port, err := strconv.ParseUint(value, 10, 16)
		if err != nil || port == 0 {
			return fmt.Errorf("%q: expected a port", short(value))
		}
		s.port, s.chosen = int(port), true
		return nil
	}},
	{name: "BIND_ADDR", ifInvalid: closePort, take: func(s *service, value string) error {
		if value == "*" {
			return nil
		}
		address, err := netip.ParseAddr(value)
		if err != nil || address.Zone() != "" {
			return fmt.Errorf("%q: expected an IP address", short(value))
		}
		s.bind = value
		return nil
	}},
	{name: "SSL_CERT", ifInvalid: closePort, take: func(s *service, value string) error {
		if slices.Contains(s.options.Certificates, value) { // Other files of this host are not allowed.
			s.certificate = value
		}
		return oneOf(value, "a certificate that --ssl-certs names", s.certificate != "")
	}},
	{name: "BIND_OPTIONS", ifInvalid: closePort, take: func(s *service, value string) error {
		options := " " + strings.Join(strings.Fields(value), " ")
		if tlsOptions().MatchString(options) {
			s.bindOptions = options
		}
		return oneOf(value, "TLS options such as: no-tlsv10 ciphers ECDHE-RSA-AES128-GCM-SHA256", s.bindOptions != "")
	}},
	{name: "MODE", ifInvalid: ignore, take: func(s *service, value string) error {
		mode := strings.ToLower(value)
		if mode == "http" || mode == "tcp" {
			s.mode = mode
		}
		return oneOf(value, "http or tcp", mode == s.mode)
	}},
	{name: "BALANCE", ifInvalid: ignore, take: func(s *service, value string) error {
		algorithms := []string{"roundrobin", "static-rr", "leastconn", "first", "source", "random"}
		isKnown := slices.Contains(algorithms, value)
		if isKnown && value != "static-rr" { // roundrobin has the same effect, and supports adding servers at run time.
			s.balance = value
		}
		return oneOf(value, "one of "+strings.Join(algorithms, ", "), isKnown)
	}},
	{name: "STICKY", needs: needsHTTP, ifInvalid: ignore, take: func(s *service, value string) error { return parseSwitch(value, &s.sticky) }},
	{name: "REDIRECT_TO_HTTPS", needs: needsHost, ifInvalid: ignore, take: func(s *service, value string) error { return parseSwitch(value, &s.redirect) }},
	{name: "USE_HSTS", needs: needsHTTP, ifInvalid: ignore, take: func(s *service, value string) error { return parseSwitch(value, &s.hsts) }},
	{name: "AUTH", ifInvalid: lock, needs: needsHTTP, take: func(s *service, value string) error {
		match := login().FindStringSubmatch(value)
		if match == nil {
			return errors.New("…: expected realm:user:password, with the password as printed by `mkpasswd -m sha-512 -R 1000`")
		}
		s.realm, s.user, s.password = match[1], match[2], match[3]
		return nil
	}},
	{name: "BACKEND_NETWORK_ALLOWED_ACL", ifInvalid: lock, take: func(s *service, value string) error {
		networks := strings.Fields(value)
		if !slices.ContainsFunc(networks, isNoNetwork) {
			s.networks = networks
		}
		return oneOf(value, "networks such as 10.1.0.0/16, separated by spaces", len(s.networks) > 0)
	}},
	{name: "BACKEND_HEALTHCHECK_PORT_INDEX", ifInvalid: ignore, take: func(s *service, value string) error {
		index, err := strconv.Atoi(value)
		isIndex := err == nil && index >= 0 && index < len(s.app.ServicePorts())
		if isIndex {
			s.checked = index
		}
		return oneOf(value, "the index of one of the app's ports", isIndex)
	}},
	{name: "HTTP_BACKEND_PROXYPASS_PATH", needs: needsHTTP, ifInvalid: ignore, take: func(s *service, value string) error { return parsePath(value, &s.proxyPath) }},
	{name: "HTTP_BACKEND_REVPROXY_PATH", needs: needsHTTP, ifInvalid: ignore, take: func(s *service, value string) error { return parsePath(value, &s.rootPath) }},
	{name: "HTTP_BACKEND_REDIR", needs: needsHTTP, ifInvalid: ignore, take: func(s *service, value string) error { return parsePath(value, &s.redirectPath) }},
}

// appLabels are the labels for a whole app.
var appLabels = []string{"HAPROXY_GROUP", DeploymentGroup, DeploymentTarget, DeploymentStart, DeploymentNew, DeploymentColour, DeploymentPort, DeploymentID}

// Values of labels are written to the configuration only if they match one of these expressions. None of them allows
// quotation marks or other special characters of HAProxy.
var (
	appID      = pattern.Of(`^/[A-Za-z0-9._-][A-Za-z0-9._/-]{0,500}$`)
	virtual    = pattern.Of(`^[a-z0-9]([a-z0-9._-]{0,251}[a-z0-9])?$`)
	urlPath    = pattern.Of(`^/[A-Za-z0-9._~%/+:@=!$&()*,;-]{0,500}$`)
	login      = pattern.Of(`^([A-Za-z0-9 ._-]{1,100}):([A-Za-z0-9._@-]{1,100}):([A-Za-z0-9./$=,_-]{1,300})$`)
	tlsOptions = pattern.Of(`^( (no-(sslv3|tlsv1[0-3]|tls-tickets)|force-tlsv1[0-3]|ssl-(min|max)-ver TLSv1\.[0-3]|(ciphers|ciphersuites|curves|alpn) [A-Za-z0-9!+:,._/-]+))+$`)
)

func isNoNetwork(text string) bool {
	_, noNetwork := netip.ParsePrefix(text)
	_, noAddress := netip.ParseAddr(text)
	return noNetwork != nil && noAddress != nil || strings.Contains(text, "%")
}

func list(text string) (items []string) {
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// valid returns the matching items (never nil), and an error for the first one that doesn't match.
func valid(items []string, form *regexp.Regexp, expected string) (matching []string, err error) {
	matching = []string{}
	for _, item := range items {
		if form.MatchString(item) {
			matching = append(matching, item)
		} else if err == nil {
			err = oneOf(item, expected, false)
		}
	}
	return matching, err
}

func oneOf(given, expected string, isIt bool) error {
	if isIt {
		return nil
	}
	return fmt.Errorf("%q: expected %s", short(given), expected)
}

func parsePath(value string, into *string) error {
	isPath := urlPath().MatchString(value)
	if isPath {
		*into = value
	}
	return oneOf(value, "a path such as /shop", isPath)
}

// parseSwitch treats all other values as false, as marathon-lb does.
func parseSwitch(value string, into *bool) error {
	value = strings.ToLower(value)
	*into = slices.Contains([]string{"true", "t", "yes", "y"}, value)
	return oneOf(value, "true or false", *into || slices.Contains(falseValues, value))
}

var falseValues = []string{"false", "f", "no", "n"}

// short limits the length of a text for the log.
func short(text string) string {
	const most = 100
	if len(text) > most {
		return strings.ToValidUTF8(text[:most], "") + "…"
	}
	return text
}

// names resolves hostnames, because HAProxy doesn't resolve the names of servers that are added at run time.
type names struct {
	lookUp func(ctx context.Context, network, host string) ([]netip.Addr, error)
	known  map[string]knownName
}

type knownName struct {
	address string
	until   time.Time
	err     error
}

// lookupTimeout applies to all lookups together. If they fail, hosts keep their previous address.
const lookupTimeout = 5 * time.Second

// complete sets the IP addresses of the tasks' hosts, and returns the errors of failed lookups.
func (n *names) complete(ctx context.Context, apps []App) map[string]error {
	if n.known == nil {
		n.known = map[string]knownName{}
	}
	if n.lookUp == nil {
		n.lookUp = net.DefaultResolver.LookupNetIP
	}
	now, wanted := time.Now(), map[string]bool{}
	for _, app := range apps {
		for _, one := range app.Tasks {
			if _, err := netip.ParseAddr(one.Host); err != nil && one.Host != "" {
				wanted[one.Host] = n.known[one.Host].until.Before(now)
			}
		}
	}
	n.refresh(ctx, wanted)
	unknown := map[string]error{}
	for host := range n.known { // any order: entries are independent
		if _, isWanted := wanted[host]; !isWanted {
			delete(n.known, host)
		} else if known := n.known[host]; known.address == "" {
			unknown[host] = known.err
		}
	}
	for _, app := range apps {
		for i := range app.Tasks {
			app.Tasks[i].HostAddress = n.known[app.Tasks[i].Host].address
		}
	}
	return unknown
}

// refresh concurrently resolves the names whose addresses are outdated.
func (n *names) refresh(ctx context.Context, wanted map[string]bool) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found := map[string]*knownName{}
	var all sync.WaitGroup
	for host, isDue := range wanted { // any order: entries are independent
		if isDue {
			one := &knownName{address: n.known[host].address}
			found[host] = one
			all.Go(func() { n.ask(ctx, host, one) })
		}
	}
	all.Wait()
	for host, one := range found { // any order: entries are independent
		n.known[host] = *one
	}
}

func (n *names) ask(ctx context.Context, host string, one *knownName) {
	one.until = time.Now().Add(retryDelay)
	for _, network := range []string{"ip4", "ip6"} {
		addresses, err := n.lookUp(ctx, network, host)
		if one.err = err; err == nil && len(addresses) > 0 {
			one.address, one.until = addresses[0].Unmap().String(), time.Now().Add(Refetch)
			return
		}
	}
}
