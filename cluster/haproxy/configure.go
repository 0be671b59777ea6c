package haproxy

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/pattern"
)

// Options determine which apps are served, and where.
type Options struct {
	// Groups are the groups whose apps are served; * matches all apps.
	Groups []string
	// Healthy excludes tasks without successful health checks.
	Healthy bool
	// Strict excludes ports without a label that enables them.
	Strict bool
	// Listener is the IP address to listen on.
	Listener string
	// StatsListener is the address for the port Stats; empty: Listener.
	StatsListener string
	// HTTP and HTTPS are the ports for virtual hosts, AppID the port on which a header selects the app, and Stats the
	// port of HAProxy's own pages. 0: disabled.
	HTTP, HTTPS, AppID, Stats uint16
	// Certificates are certificate files for HTTPS, or directories with such files.
	Certificates []string
	// User and Group are those of HAProxy's workers. "": the ones that HAProxy is started with.
	User, Group string
	// File is the path of the configuration. If it is empty, HAProxy accepts no commands, and uses the original
	// certificates.
	File File
	// Templates are the operator's custom parts of the configuration. With TemplateLabels, apps can have their own.
	Templates      Templates
	TemplateLabels bool

	domains Domains
}

// Warning is a message for the owner of an app.
type Warning struct{ App, Text string }

// Configuration is a configuration of HAProxy with its metadata.
type Configuration struct {
	Text string
	// Shape identifies everything that can't be changed at run time: a hash of the text without the lines of servers.
	Shape string
	// Pools are the servers of each backend.
	Pools   map[string]pool
	Remarks []Warning
	// Ports are the service ports of the apps, with their listen addresses.
	Ports map[int]string

	origins  []string          // the app's frontend or backend that each line belongs to, or ""
	versions map[string]string // versions of the apps, by frontend and backend
}

// pool contains the settings of a backend that can be changed at run time.
type pool struct {
	form    string // settings that its servers share
	sticky  bool
	servers []server
}

// Configure generates the configuration for these apps, without the parts that HAProxy rejected or that are
// unavailable.
func Configure(apps []App, options Options, refused map[refusal]error) Configuration {
	c := Configuration{Ports: map[int]string{}, Pools: map[string]pool{}, versions: map[string]string{}}
	remark := func(app, text string) { c.Remarks = append(c.Remarks, Warning{short(app), text}) }
	var services []*service
	joined := joinDeployments(apps)
	for i := range joined {
		if found := joined[i].services(&options, remark); appID().MatchString(joined[i].ID) {
			services = append(services, found...)
		} else if found != nil {
			remark(joined[i].ID, "not served: the app ID must consist of letters, digits, dots, hyphens and slashes")
		}
	}
	services = options.assignPorts(services, refused, remark)
	text := &document{shape: sha256.New()}
	text.print(fill(options.template("HEAD"), nil))
	options.writeShared(text, services, remark)
	for _, s := range services {
		c.versions[s.name()], c.Pools[s.name()] = s.app.Version, s.write(text)
		if !s.isClosed {
			c.versions[s.frontend()], c.Ports[s.port] = s.app.Version, cmp.Or(s.bind, options.Listener)
		}
	}
	c.Shape = fmt.Sprintf("%x", text.shape.Sum(nil)[:16])
	global := options.global(c.Shape)
	c.Text = global + text.text.String()
	c.origins = append(make([]string, strings.Count(global, "\n")), text.origins...)
	return c
}

// assignPorts determines which services listen on their service ports, and sorts them by app. HTTP services don't need
// a service port.
func (o *Options) assignPorts(services []*service, refused map[refusal]error, remark func(app, text string)) []*service {
	byApp := func(a, b *service) int { return cmp.Or(cmp.Compare(a.app.ID, b.app.ID), cmp.Compare(a.index, b.index)) }
	slices.SortFunc(services, func(a, b *service) int {
		switch { // A port that Marathon assigned to an app has precedence over one from a label.
		case a.chosen == b.chosen:
			return byApp(a, b)
		case a.chosen:
			return 1
		}
		return -1
	})
	owners, names := map[int]string{0: "Marathon assigned none"}, map[string]bool{}
	for _, port := range []uint16{o.HTTP, o.HTTPS, o.AppID, o.Stats} {
		if port != 0 {
			owners[int(port)] = "the balancer itself uses it"
		}
	}
	services = slices.DeleteFunc(services, func(s *service) bool {
		if err := refused[refusal{name: s.name(), version: s.app.Version}]; err != nil {
			remark(s.app.ID, fmt.Sprintf("port %d is not served: %s", s.index, err))
			return true
		}
		if !s.isClosed {
			reason := owners[s.port]
			if err := cmp.Or(refused[refusal{port: s.port}], refused[refusal{name: s.frontend(), version: s.app.Version}]); err != nil && reason == "" {
				reason = err.Error()
			}
			if reason == "" {
				owners[s.port] = "it is used by " + s.app.ID
			} else {
				remark(s.app.ID, fmt.Sprintf("service port %d is not open: %s", s.port, reason))
				s.isClosed = true
			}
		}
		isNew := !names[s.name()] // The names of /a/b and /a_b are equal.
		names[s.name()] = true
		return !isNew || s.isClosed && s.mode == "tcp"
	})
	slices.SortFunc(services, byApp)
	return services
}

// ownUser matches a template that sets the user of HAProxy.
var ownUser = pattern.Of(`(?m)^\s*(user|uid) `)

// global returns the global section, which contains the shape of the configuration and the command socket.
func (o *Options) global(shape string) string {
	// HAProxy reserves memory for the maximum number of open files, which can be a billion in containers. Versions
	// before 2.6 don't support this limit.
	text := "global\n  description " + shape + "\n.if version_atleast(2.6)\n  fd-hard-limit 100000\n.endif\n"
	if o.User != "" && !ownUser().MatchString(o.template("HEAD")) {
		text += "  user " + o.User + "\n  group " + o.Group + "\n"
	}
	if o.File != "" {
		text += "  stats socket '" + o.File.admin() + "' mode 600 level admin\n"
	}
	return text
}

// File is the path of HAProxy's configuration file. Files and sockets for HAProxy and its balancer are in the same
// directory.
type File string

// longest is the maximum length of a socket's path on Linux, minus the suffix that HAProxy adds while it opens the
// socket.
const longest = 107 - len(".admin.4194304.tmp")

// Check returns an error if HAProxy can't use the path.
func (f File) Check() error {
	if len(f) > longest {
		return fmt.Errorf("%s: path has %d characters, over the limit of %d for the sockets next to the file", f, len(f), longest)
	}
	if strings.ContainsAny(string(f), "'\n") {
		return fmt.Errorf("%s: path must not contain '", f)
	}
	return nil
}

// admin is the command socket of HAProxy's worker, and master that of its master process.
func (f File) admin() string  { return string(f) + ".admin" }
func (f File) master() string { return string(f) + ".sock" }

// pages returns the name of the socket on which the balancer serves additional pages for HAProxy. It is an abstract
// socket, because HAProxy's workers may not have access to the directory of the file.
func (f File) pages() string { return fmt.Sprintf("troupe-lb-%x", sha256.Sum256([]byte(f)))[:40] }

// pid is the file that contains the process ID of the master.
func (f File) pid() string { return string(f) + ".pid" }

// draft is a configuration that HAProxy has not loaded yet.
func (f File) draft() string { return string(f) + ".new" }

// certificates is the directory with copies of the certificates.
func (f File) certificates() string { return string(f) + ".certificates" }
