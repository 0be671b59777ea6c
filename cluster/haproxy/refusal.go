package haproxy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/pattern"
)

// refusal identifies something that HAProxy rejected: a port that it can't listen on, or a frontend or backend of one
// version of an app.
type refusal struct {
	port          int
	name, version string
}

// refusedError contains the errors that HAProxy reported for a configuration.
type refusedError struct{ file, output string }

func (e *refusedError) Error() string {
	return "HAProxy rejected " + e.file + ": " + e.output
}

var (
	alertLine  = pattern.Of(`\[[^\]]*:([0-9]+)\]`)
	alertProxy = pattern.Of(`(?:[Pp]roxy|backend|frontend|userlist) '([^' ]+)'`)
)

// invalidParts returns the frontends and backends in the errors of HAProxy.
func (c *Configuration) invalidParts(output string) map[refusal]error {
	found := map[refusal]error{}
	for line := range strings.Lines(output) {
		_, alert, isAlert := strings.Cut(line, "[ALERT]")
		if !isAlert {
			continue
		}
		name := ""
		if match := alertLine().FindStringSubmatch(alert); match != nil {
			if n, _ := strconv.Atoi(match[1]); n > 0 && n <= len(c.origins) {
				name = c.origins[n-1]
			}
		} else if match := alertProxy().FindStringSubmatch(alert); match != nil {
			if name = match[1]; c.versions[name] == "" {
				name = strings.TrimPrefix(name, "user_") // a userlist
			}
		}
		if version, isApp := c.versions[name]; isApp {
			_, text, _ := strings.Cut(alert, ") : ") // contains a process ID
			text = strings.TrimPrefix(text, "config : ")
			found[refusal{name: name, version: version}] = errors.New("HAProxy rejected its configuration: " + strings.TrimSpace(text))
		}
	}
	return found
}

// exclude removes the apps whose configuration HAProxy rejected, so that it can load the configuration of the others.
// It returns false if no app or all apps are affected. Then there is another error, and the previous configuration
// remains.
func (b *Balancer) exclude(c *Configuration, refused *refusedError) bool {
	found := c.invalidParts(refused.output)
	if len(found) == len(c.Pools) && len(found) > 1 {
		return false
	}
	if b.refused == nil {
		b.refused, b.refusedSince = map[refusal]error{}, time.Now()
	}
	before := len(b.refused)
	maps.Copy(b.refused, found)
	return len(b.refused) > before
}

// sample is an app that uses all templates.
const sample = `{"apps": [{"id": "/sample", "portDefinitions": [{"port": 65001}, {"port": 65002}], "labels": {"HAPROXY_0_VHOST": "a.example,b.example",
	"HAPROXY_0_PATH": "/a", "HAPROXY_0_STICKY": "true", "HAPROXY_0_REDIRECT_TO_HTTPS": "true", "HAPROXY_0_USE_HSTS": "true", "HAPROXY_0_AUTH": "a:b:c",
	"HAPROXY_0_BACKEND_NETWORK_ALLOWED_ACL": "10.0.0.1", "HAPROXY_0_HTTP_BACKEND_PROXYPASS_PATH": "/a", "HAPROXY_0_HTTP_BACKEND_REVPROXY_PATH": "/a",
	"HAPROXY_0_HTTP_BACKEND_REDIR": "/a", "HAPROXY_1_BACKEND_NETWORK_ALLOWED_ACL": "10.0.0.1"},
	"healthChecks": [{"protocol": "HTTP", "portIndex": 0}, {"protocol": "TCP", "portIndex": 1}],
	"tasks": [{"host": "10.0.0.1", "state": "TASK_RUNNING", "ports": [1, 2]}]}]}`

// checkTemplates validates the operator's templates with HAProxy. Later errors are then caused by apps.
func (b *Balancer) checkTemplates(ctx context.Context) error {
	if len(b.Templates) == 0 {
		return nil
	}
	apps, err := readApps(strings.NewReader(sample))
	if err != nil {
		return err
	}
	options := b.Options
	options.Groups, options.Strict, options.Certificates = []string{"*"}, false, b.goodCertificates
	draft, err := b.Proxy.write(Configure(apps, options, nil))
	if err != nil {
		return err
	}
	if err := b.Proxy.check(ctx, draft); err != nil {
		return fmt.Errorf("operator's templates: %w", err)
	}
	return nil
}

// refusals returns the ports that are currently not available. Other rejections expire after some time, because their
// cause, such as a missing file, may have been removed.
func (b *Balancer) refusals(ports map[int]string) map[refusal]error {
	if time.Since(b.refusedSince) > Refetch {
		b.refused = nil
	}
	all := map[refusal]error{}
	maps.Copy(all, b.refused)
	for port, err := range b.taken(ports) { // any order: into a map
		all[refusal{port: port}] = err
	}
	return all
}
