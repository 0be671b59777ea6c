package haproxy

import (
	"errors"
	"fmt"
	"hash"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	filetext "github.com/troupe-project/troupe/messages/text"
)

// Templates are custom parts of the configuration, by their names without HAPROXY_.
type Templates map[string]string

// template is a part of the configuration that operators can replace. Names and variables are those of marathon-lb.
type template struct {
	text    string
	isOfApp bool // Labels can replace it, too.
}

var templates = map[string]template{
	"HEAD": {`defaults
  retries 3
  backlog 10000
  maxconn 10000
  timeout connect 3s
  timeout client 30s
  timeout server 30s
  timeout tunnel 3600s
  timeout http-keep-alive 1s
  timeout http-request 15s
  timeout queue 30s
  option redispatch 1
  option http-server-close
  option dontlognull
.if version_atleast(2.6)
  option idle-close-on-response
.endif
`, false},
	"HTTP_FRONTEND_HEAD":       {"\nfrontend marathon_http_in\n  bind {bindAddr}:{servicePort}\n  mode http\n", false},
	"HTTPS_FRONTEND_HEAD":      {"\nfrontend marathon_https_in\n  bind {bindAddr}:{servicePort} ssl {sslCerts}\n  mode http\n", false},
	"HTTP_FRONTEND_APPID_HEAD": {"\nfrontend marathon_http_appid_in\n  bind {bindAddr}:{servicePort}\n  mode http\n", false},

	// Conditions that select an app.
	"HTTP_FRONTEND_ACL":            {"  use_backend {backend} if {{ req.hdr(host),field(1,:) -i {hostname} }}\n", true},
	"HTTP_FRONTEND_ACL_WITH_PATH":  {"  use_backend {backend} if {{ req.hdr(host),field(1,:) -i {hostname} }} {{ path_beg {path} }}\n", true},
	"HTTPS_FRONTEND_ACL":           {"  use_backend {backend} if {{ req.hdr(host),field(1,:) -i {hostname} }}\n", true},
	"HTTPS_FRONTEND_ACL_WITH_PATH": {"  use_backend {backend} if {{ req.hdr(host),field(1,:) -i {hostname} }} {{ path_beg {path} }}\n", true},
	"HTTP_FRONTEND_APPID_ACL":      {"  use_backend {backend} if {{ req.hdr(x-marathon-app-id) -i {appId} }}\n", true},
	"FRONTEND_HEAD":                {"\nfrontend {backend}\n  bind {bindAddr}:{servicePort}{sslCert}{bindOptions}\n  mode {mode}\n", true},
	"FRONTEND_BACKEND_GLUE":        {"  use_backend {backend}\n", true},

	// Parts of an app's backend, in the order in which they are written.
	"USERLIST_HEAD":                           {"\nuserlist user_{backend}\n  user {user} password '{passwd}'\n", true},
	"BACKEND_HEAD":                            {"\nbackend {backend}\n  balance {balance}\n  mode {mode}\n", true},
	"HTTP_BACKEND_NETWORK_ALLOWED_ACL":        {"  acl network_allowed src {network_allowed}\n", true},
	"TCP_BACKEND_NETWORK_ALLOWED_ACL":         {"  acl network_allowed src {network_allowed}\n", true},
	"BACKEND_REDIRECT_HTTP_TO_HTTPS":          {"  http-request redirect scheme https code 301 if {{ fe_name marathon_http_in }}\n", true},
	"BACKEND_HSTS_OPTIONS":                    {"  http-response set-header Strict-Transport-Security max-age=15768000\n", true},
	"BACKEND_HTTP_OPTIONS":                    {httpOptions, true},
	"HTTP_BACKEND_PROXYPASS_GLUE":             {"  http-request replace-path '^{proxypath}/?(.*)' '/\\1'\n", true},
	"HTTP_BACKEND_REVPROXY_GLUE":              {"  http-response replace-header Location '^(https?://{hostname}(:[0-9]+)?)?(/.*)' '{rootpath}\\3'\n", true},
	"HTTP_BACKEND_REDIR":                      {"  http-request redirect code 301 location {redirpath} if {{ path / }}\n", false},
	"BACKEND_HTTP_HEALTHCHECK_OPTIONS":        {"  option httpchk\n  http-check send meth GET uri {healthCheckPath} ver HTTP/1.1 hdr Host {healthCheckHost}\n  timeout check {healthCheckTimeoutSeconds}s\n", true},
	"BACKEND_TCP_HEALTHCHECK_OPTIONS":         {"", true},
	"BACKEND_STICKY_OPTIONS":                  {"  cookie mesosphere_server_id insert indirect nocache dynamic\n", true},
	"BACKEND_SERVER_OPTIONS":                  {"  server {serverName} {host_ipv4}:{port}{healthCheckOptions}{otherOptions}\n", true},
	"BACKEND_SERVER_HTTP_HEALTHCHECK_OPTIONS": {"check inter {healthCheckIntervalSeconds}s fall {healthCheckFalls}{healthCheckPortOptions}", true},
	"BACKEND_SERVER_TCP_HEALTHCHECK_OPTIONS":  {"check inter {healthCheckIntervalSeconds}s fall {healthCheckFalls}{healthCheckPortOptions}", true},
}

// httpOptions retry a request on another server if the first one fails before it responds, and the request is safe to
// repeat.
const httpOptions = `  option forwardfor
  http-request set-header X-Forwarded-Port %[dst_port]
  http-request add-header X-Forwarded-Proto https if { ssl_fc }
  retry-on conn-failure empty-response
  http-request disable-l7-retry unless METH_GET
`

// ReadTemplates reads templates from files in a directory, such as HAPROXY_BACKEND_HEAD, and from environment variables
// with the same names, which have precedence.
func ReadTemplates(folder string, environ []string) (Templates, error) {
	found := Templates{}
	var wrong []error
	if folder != "" {
		files, err := os.ReadDir(folder)
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			name, isTemplate := strings.CutPrefix(file.Name(), "HAPROXY_")
			if !isTemplate {
				continue
			}
			path := filepath.Join(folder, file.Name())
			if _, isKnown := templates[name]; !isKnown {
				wrong = append(wrong, fmt.Errorf("unknown template %s; expected HAPROXY_%s", path, strings.Join(slices.Sorted(maps.Keys(templates)), ", HAPROXY_")))
				continue
			}
			text, err := filetext.ReadFile(path)
			wrong = append(wrong, err)
			found[name] = strings.ReplaceAll(text, "\r\n", "\n")
		}
	}
	for _, variable := range environ {
		name, text, _ := strings.Cut(variable, "=")
		name, isOurs := strings.CutPrefix(name, "HAPROXY_")
		if _, isKnown := templates[name]; isOurs && isKnown && text != "" {
			found[name] = strings.ReplaceAll(text, `\n`, "\n")
		}
	}
	return found, errors.Join(wrong...)
}

// fill replaces names in braces by their values. {{ is an escaped {, as in marathon-lb.
func fill(text string, values map[string]string) string {
	var filled strings.Builder
	for {
		at := strings.IndexAny(text, "{}")
		if at < 0 {
			filled.WriteString(text)
			return filled.String()
		}
		filled.WriteString(text[:at])
		text = text[at:]
		end := strings.IndexByte(text, '}')
		value, isKnown := "", false
		if end > 0 {
			value, isKnown = values[text[1:end]]
		}
		switch {
		case strings.HasPrefix(text, "{{") || strings.HasPrefix(text, "}}"):
			filled.WriteByte(text[0])
			text = text[2:]
		case isKnown:
			filled.WriteString(value)
			text = text[end+1:]
		default: // HAProxy's own syntax also contains braces.
			filled.WriteByte(text[0])
			text = text[1:]
		}
	}
}

// template returns the template for a part of the configuration: that of the app, the operator or the default.
func (s *service) template(name string) string {
	if text, isThere := s.templates[name]; isThere {
		return text
	}
	return s.options.template(name)
}

func (o *Options) template(name string) string {
	if text, isThere := o.Templates[name]; isThere {
		return text
	}
	return templates[name].text
}

// document is a configuration under construction. Its shape consists of everything except the lines of servers.
type document struct {
	text    strings.Builder
	shape   hash.Hash
	origin  string   // the app's frontend or backend that is being written
	origins []string // the origin of each line
}

func (d *document) print(text string) {
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n" // A template may end without a newline.
	}
	d.shape.Write([]byte(text))
	d.printServer(text)
}

func (d *document) printServer(text string) {
	for range strings.Count(text, "\n") {
		d.origins = append(d.origins, d.origin)
	}
	d.text.WriteString(text)
}
