package haproxy

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/cluster/bluegreen"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/pattern"
)

// bracketed formats an address for use before a port, with IPv6 addresses in brackets.
func bracketed(address string) string {
	return strings.TrimSuffix(net.JoinHostPort(address, ""), ":")
}

// values returns the variables of the service for templates.
func (s *service) values() map[string]string {
	values := map[string]string{
		"backend": s.name(), "appId": s.app.ID, "cleanedUpAppId": bluegreen.Name(s.app.ID),
		"bindAddr": bracketed(cmp.Or(s.bind, s.options.Listener)), "servicePort": strconv.Itoa(s.port), "mode": s.mode, "balance": s.balance,
		"sslCert": "", "bindOptions": s.bindOptions, "hostname": "", "cleanedUpHostname": "",
		"realm": s.realm, "user": s.user, "passwd": s.password,
		"proxypath": regexp.QuoteMeta(s.proxyPath), "rootpath": formatted(strings.TrimSuffix(s.rootPath, "/")), "redirpath": formatted(s.redirectPath),
	}
	if s.certificate != "" {
		values["sslCert"] = " ssl crt '" + s.options.certificateFile(s.certificate) + "'"
	}
	if len(s.hosts) > 0 {
		s.setHost(values, s.hosts[0])
	}
	if check := s.app.healthCheck(s.checked); check != nil {
		seconds := func(n float64) string { return strconv.Itoa(int(math.Ceil(min(max(n, 1), 3600)))) }
		values["healthCheckPath"], values["healthCheckHost"] = checkTarget(check), cmp.Or(values["hostname"], "localhost")
		values["healthCheckPortIndex"] = strconv.Itoa(check.PortIndex)
		values["healthCheckProtocol"] = check.Protocol
		values["healthCheckTimeoutSeconds"] = seconds(check.TimeoutSeconds)
		values["healthCheckIntervalSeconds"] = seconds(check.IntervalSeconds)
		values["healthCheckMaxConsecutiveFailures"] = strconv.Itoa(check.MaxConsecutiveFailures)
		values["healthCheckFalls"] = strconv.Itoa(min(max(check.MaxConsecutiveFailures, 0), 1000) + 1)
	}
	return values
}

// formatted escapes a path for arguments in which HAProxy expands variables.
func formatted(path string) string { return strings.ReplaceAll(path, "%", "%%") }

func (s *service) setHost(values map[string]string, host string) {
	values["hostname"] = host
	values["cleanedUpHostname"] = bluegreen.Name(host) + "_" + strings.ReplaceAll(s.app.ID[1:], "/", "_")
}

// write writes the service's own sections, and returns its servers.
func (s *service) write(text *document) pool {
	values := s.values()
	part := func(name string) { text.print(fill(s.template(name), values)) }
	if !s.isClosed {
		text.origin = s.frontend()
		// The frontend has its own name. Templates call it by the name of the backend, as in marathon-lb.
		text.print(strings.Replace(fill(s.template("FRONTEND_HEAD"), values), "frontend "+s.name()+"\n", "frontend "+s.frontend()+"\n", 1))
		part("FRONTEND_BACKEND_GLUE")
	}

	text.origin = s.name()
	if s.user != "" && !s.isLocked {
		part("USERLIST_HEAD")
	}
	part("BACKEND_HEAD")
	if s.balance == "source" {
		text.print("  hash-type consistent\n") // Adding or removing a task moves only few clients to another one.
	}
	s.writeGuards(text, values, part)
	if s.mode == "http" {
		if s.hsts {
			part("BACKEND_HSTS_OPTIONS")
		}
		part("BACKEND_HTTP_OPTIONS")
		for _, rewriting := range []struct{ value, template string }{
			{s.redirectPath, "HTTP_BACKEND_REDIR"}, {s.proxyPath, "HTTP_BACKEND_PROXYPASS_GLUE"}, {s.rootPath, "HTTP_BACKEND_REVPROXY_GLUE"},
		} {
			if rewriting.value != "" {
				part(rewriting.template)
			}
		}
	}
	p := pool{sticky: s.sticky && s.mode == "http"}
	if p.sticky { // The cookie contains a hash, which hides the address of the task.
		text.print("  dynamic-cookie-key " + s.name() + "\n")
		text.print(cookie().ReplaceAllStringFunc(fill(s.template("BACKEND_STICKY_OPTIONS"), values), func(line string) string {
			return strings.TrimSuffix(line, " dynamic") + " dynamic"
		}))
	}
	if kind := s.checkKind(); kind != "" {
		part("BACKEND_" + kind + "_HEALTHCHECK_OPTIONS")
	}
	_, p.form = s.serverLine(&server{name: "name", address: "0.0.0.0:0"}, values)
	text.shape.Write([]byte(p.form))
	for _, one := range s.app.servers(s.index, s.checked, s.options.Healthy) {
		line, options := s.serverLine(&one, values)
		one.options = options
		text.printServer(line)
		p.servers = append(p.servers, one)
	}
	return p
}

var cookie = pattern.Of(`(?m)^\s*cookie .*$`)

// writeGuards writes the rules for access. Requests that are redirected to HTTPS need no password before.
func (s *service) writeGuards(text *document, values map[string]string, part func(name string)) {
	if s.isLocked {
		text.print(map[string]string{"http": "  http-request deny\n", "tcp": "  tcp-request content reject\n"}[s.mode])
		return
	}
	if len(s.networks) > 0 {
		for _, network := range s.networks {
			values["network_allowed"] = network
			part(strings.ToUpper(s.mode) + "_BACKEND_NETWORK_ALLOWED_ACL")
		}
		text.print(map[string]string{"http": "  http-request deny unless network_allowed\n", "tcp": "  tcp-request content reject unless network_allowed\n"}[s.mode])
	}
	if s.redirect && s.mode == "http" {
		part("BACKEND_REDIRECT_HTTP_TO_HTTPS")
	}
	if s.user != "" {
		text.print(fmt.Sprintf("  http-request auth realm '%s' unless { http_auth(user_%s) }\n", s.realm, s.name()))
	}
}

// checkKind returns the type of HAProxy's health checks, or "" for none.
func (s *service) checkKind() string {
	check := s.app.healthCheck(s.checked)
	switch {
	case check == nil:
		return ""
	case s.mode == "http" && strings.HasSuffix(check.Protocol, "HTTP"):
		return "HTTP"
	}
	return "TCP"
}

// serverLine returns a server's line, and the part after its address.
func (s *service) serverLine(one *server, values map[string]string) (line, options string) {
	host, port, _ := net.SplitHostPort(one.address)
	values["serverName"], values["host_ipv4"], values["host"], values["port"] = one.name, bracketed(host), bracketed(host), port
	values["healthCheckOptions"], values["otherOptions"], values["cookieOptions"] = "", "", ""
	if kind := s.checkKind(); kind != "" {
		check := s.app.healthCheck(s.checked)
		values["healthCheckPort"], values["healthCheckPortOptions"] = strconv.Itoa(cmp.Or(check.Port, one.checkPort)), ""
		if check.Port != 0 || s.checked != s.index {
			values["healthCheckPortOptions"] = " port " + values["healthCheckPort"]
		}
		if check := strings.TrimSpace(fill(s.template("BACKEND_SERVER_"+kind+"_HEALTHCHECK_OPTIONS"), values)); check != "" {
			values["healthCheckOptions"] = " " + check
		}
	}
	text := strings.ReplaceAll(s.template("BACKEND_SERVER_OPTIONS"), " id {serverId}", "") // HAProxy assigns the IDs itself.
	line = strings.TrimRight(fill(text, values), "\n")
	_, options, _ = strings.Cut(line, " "+bracketed(host)+":"+port)
	if one.isDraining {
		line += " disabled"
	}
	return line + "\n", strings.TrimRight(options, " ")
}

// writeShared writes the sections that all apps share: HAProxy's own pages, virtual hosts, and access by app ID.
func (o *Options) writeShared(text *document, services []*service, remark func(app, text string)) {
	if o.Stats != 0 && !strings.Contains(o.template("HEAD"), "\nlisten stats") { // In marathon-lb, this template contains the section.
		text.print(fmt.Sprintf(`
listen stats
  bind %s:%d
  mode http
  stats enable
  monitor-uri /_haproxy_health_check
  http-request use-service prometheus-exporter if { path /metrics }
`, bracketed(cmp.Or(o.StatsListener, o.Listener)), o.Stats))
		if o.File != "" {
			text.print("  use_backend balancer_pages if { path " + PIDsPath + " }\n\nbackend balancer_pages\n  mode http\n  server balancer abns@" + o.File.pages() + "\n")
		}
	}
	routes := routesOf(services, remark)
	if o.HTTP != 0 {
		o.writeFrontend(text, "HTTP_FRONTEND_HEAD", o.HTTP)
		o.domains.writeChallenges(text)
		writeRoutes(text, "HTTP_FRONTEND_ACL", routes)
	}
	if o.HTTPS != 0 {
		o.writeFrontend(text, "HTTPS_FRONTEND_HEAD", o.HTTPS)
		o.domains.writeChallenges(text)
		writeRoutes(text, "HTTPS_FRONTEND_ACL", routes)
	}
	if o.AppID != 0 {
		o.writeFrontend(text, "HTTP_FRONTEND_APPID_HEAD", o.AppID)
		var last *servedApp
		for _, s := range services {
			if s.mode == "http" && s.app != last { // The first HTTP port represents the app.
				text.origin = s.name()
				text.print(fill(s.template("HTTP_FRONTEND_APPID_ACL"), s.values()))
				last = s.app
			}
		}
		text.origin = ""
	}
}

func (o *Options) writeFrontend(text *document, template string, port uint16) {
	certificates := make([]string, len(o.Certificates))
	for i, file := range o.Certificates {
		certificates[i] = "crt '" + o.certificateFile(file) + "'"
	}
	if o.domains.dir != "" {
		certificates = append(certificates, "crt '"+o.domains.dir+"'")
	}
	text.print(fill(o.template(template), map[string]string{
		"bindAddr": bracketed(o.Listener), "servicePort": strconv.Itoa(int(port)), "sslCerts": strings.Join(certificates, " "),
	}))
}

// route maps a virtual host and an optional path to a service.
type route struct {
	host, path string
	weight     int
	service    *service
}

// routesOf returns the routes from virtual hosts to backends. The first match applies. They are ordered by descending
// weight, then by descending length of the path.
func routesOf(services []*service, remark func(app, text string)) []route {
	var routes []route
	owners := map[[2]string]*service{}
	for _, s := range services {
		if s.mode != "http" {
			continue
		}
		paths, weight := s.paths, 1
		if paths == nil {
			paths, weight = []string{""}, 0
		}
		prefix := ""
		if s.ignoreCase {
			prefix = "-i "
		}
		if s.weight != nil {
			weight = *s.weight
		}
		for _, host := range s.hosts {
			for _, path := range paths {
				path = prefix + path
				if first := owners[[2]string{host, path}]; first == nil {
					owners[[2]string{host, path}] = s
					routes = append(routes, route{host, path, weight, s})
				} else if first != s {
					remark(s.app.ID, fmt.Sprintf("port %d is not reachable at %s, which is routed to %s", s.index, host+path, first.app.ID))
				}
			}
		}
	}
	slices.SortStableFunc(routes, func(a, b route) int {
		return cmp.Or(cmp.Compare(b.weight, a.weight), cmp.Compare(len(b.path), len(a.path)))
	})
	return routes
}

func writeRoutes(text *document, template string, routes []route) {
	for _, r := range routes {
		values := r.service.values()
		r.service.setHost(values, r.host)
		name := template
		if values["path"] = r.path; r.path != "" {
			name += "_WITH_PATH"
		}
		text.origin = r.service.name()
		rule := r.service.template(name)
		if r.isPathOfDomain() {
			rule = strings.ReplaceAll(rule, "path_beg {path} ", "path,concat(/) -m beg "+strings.TrimSuffix(r.path, "/")+"/ ")
		}
		text.print(fill(rule, values))
	}
	text.origin = ""
}

// isPathOfDomain reports whether the app also has the route's host and path as a domain. Such a path matches whole
// segments, as in the built-in balancer. Others match any prefix, as in marathon-lb.
func (r route) isPathOfDomain() bool {
	wanted := strings.Trim(strings.TrimPrefix(r.path, "-i "), "/")
	return wanted != "" && slices.ContainsFunc(list(r.service.app.Labels[pb.DomainLabel]), func(domain string) bool {
		address, path, _ := strings.Cut(domain, "/")
		host, _, _ := strings.Cut(address, ":")
		return strings.EqualFold(host, r.host) && strings.TrimSuffix(path, "/") == wanted
	})
}
