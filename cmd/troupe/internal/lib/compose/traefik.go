package compose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/pattern"
)

// Many Compose files publish their services with labels for Traefik, which reads them from a Docker engine. This file
// tells their users which label has the same effect in Troupe.

var (
	// routerLabel matches the labels of version 2 and later, and frontendLabel those of version 1.
	routerLabel   = pattern.Of(`^traefik\.http\.routers\.([^.]+)\.rule$`)
	frontendLabel = pattern.Of(`^traefik\.([^.]+\.)?frontend\.rule$`)
	routerSetting = pattern.Of(`^traefik\.(?:http|tcp)\.routers\.([^.]+)\.(.+)$`)
	// frontendProtection matches the equivalents of middlewares in version 1.
	frontendProtection = pattern.Of(`^traefik\.([^.]+\.)?frontend\.(auth|whitelist)`)
	// restrictiveRule matches the rules that select only some requests for a host.
	restrictiveRule = pattern.Of(`(?i)!|\b(ClientIP|Header|Method|Path|Query)`)
	// accessMiddleware matches the definitions of middlewares that refuse clients.
	accessMiddleware = pattern.Of(`^traefik\.(?:http|tcp)\.middlewares\.([^.]+)\.(basicauth|digestauth|forwardauth|ipallowlist|ipwhitelist|plugin)\.`)
	// middlewareSetting matches a part of a middleware's definition: its name, and the type with the option.
	middlewareSetting = pattern.Of(`^traefik\.(?:http|tcp)\.middlewares\.([^.]+)\.(.+)$`)
	// entryPointProtection matches Traefik's flags and variables that apply to all routers of an entry point, with their values.
	entryPointProtection = pattern.Of(`(?i)(entrypoints[._][^.=\s]+[._]http[._](middlewares|tls[._]options))(?:=((?: *, *|[^\s,])+))?`)
	ruleToken            = pattern.Of("`[^`]*`|\"[^\"]*\"|\\w+|&&|\\|\\||\\S")
	plainHost            = pattern.Of(`^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$`)
	plainPrefix          = pattern.Of(`^(/[\w~@+=-][\w.~@+=-]*)*$`)
)

// checkTraefikLabels reports the labels of Traefik, unless they disable it.
func (s *composeService) checkTraefikLabels() {
	labels, place := map[string]string{}, "labels"
	for name, value := range s.app["labels"].(object) {
		if name = strings.ToLower(name); strings.HasPrefix(name, "traefik.") {
			labels[name] = fmt.Sprint(value)
		}
	}
	s.checkEntryPoints()
	if len(labels) == 0 || strings.EqualFold(labels["traefik.enable"], "false") {
		return
	}
	if len(s.Labels) == 0 {
		place = "deploy.labels"
	}
	domains, others := traefikDomains(labels)
	note := "Traefik's labels have no effect"
	switch {
	case field(s.app, "labels", marathon.DomainLabel) != nil:
	case len(domains) > 0:
		note += fmt.Sprintf("; for the same domains, add the label %s: %q", marathon.DomainLabel, strings.Join(domains, ","))
		if len(s.Ports)+len(s.Expose) == 0 && !strings.Contains(strings.Join(domains, ""), ":") {
			note += ", and list the service's port in expose"
		}
	default:
		note += "; to publish a web app, add the label " + marathon.DomainLabel + " with its domain"
	}
	s.remark(place, "%s", note)
	if field(s.app, "labels", marathon.DomainLabel) == nil { // It is often in another project, or in a file.
		s.note(s.place(""), "before you add a domain, check Traefik's own configuration: a login or a list of addresses there has no effect either")
	}
	for _, name := range others {
		s.remark(place, "the rule in %s has no equivalent; Troupe routes by domain and path prefix", name)
		if restrictiveRule().MatchString(labels[name]) {
			s.warnOfProtection(place, "the rule in "+name, "the service's only protection")
		}
	}
	known := s.middlewares()
	s.checkStrippedPrefixes(place, labels, known.strippedPrefixes())
	for _, name := range sortedKeys(labels) {
		value := strings.ToLower(labels[name])
		switch {
		case strings.HasSuffix(name, ".server.scheme") && value == "https":
			s.remark(place, "%s has no equivalent; the built-in balancer connects without TLS, so the domain needs a port with plain HTTP", name)
		case strings.HasSuffix(name, ".sticky.cookie") && value != "false", strings.HasSuffix(name, ".sticky.cookie.name"):
			s.remark(place, "%s has no equivalent; requests of one client go to any instance, unless HAProxy serves them with HAPROXY_0_STICKY", name)
		}
		if subject := traefikProtection(name, labels[name], known); subject != "" {
			s.warnOfProtection(place, subject, "the service's only protection")
		}
		if defined := accessMiddleware().FindStringSubmatch(name); defined != nil && !usesMiddleware(labels, defined[1]) {
			s.warnOfProtection(place, "the middleware "+defined[1], "the only protection of other services")
		}
	}
}

// checkStrippedPrefixes reports the middlewares of the service's routers that remove a prefix. Troupe's label removes the
// whole path of every domain, so it is advised only if they do the same.
func (s *composeService) checkStrippedPrefixes(place string, labels map[string]string, stripped map[string][]string) {
	var used []string
	same := map[hostAndPrefix]bool{}
	for _, name := range sortedKeys(labels) {
		router := routerLabel().FindStringSubmatch(name)
		if router == nil {
			continue
		}
		var own, prefixes []string
		for _, middleware := range middlewaresIn(labels["traefik.http.routers."+router[1]+".middlewares"]) {
			for _, one := range append(middlewaresIn(labels["traefik.http.middlewares."+middleware+".chain.middlewares"]), middleware) {
				if stripped[one] != nil {
					own, prefixes = append(own, one), append(prefixes, stripped[one]...)
				}
			}
		}
		used = append(used, own...)
		for _, m := range parseRule(labels[name]) {
			// Traefik removes the first prefix that matches.
			first := slices.IndexFunc(prefixes, func(p string) bool { return strings.HasPrefix(m.prefix+"/", p) || strings.HasPrefix(p, m.prefix+"/") })
			removed := ""
			if first >= 0 {
				removed = strings.TrimSuffix(prefixes[first], "/")
			}
			if _, known := same[m]; !known || first >= 0 { // A second router for the same URLs usually redirects to HTTPS.
				same[m] = removed == m.prefix && len(own) <= 1
			}
		}
	}
	slices.Sort(used)
	for _, middleware := range slices.Compact(used) {
		if len(same) > 0 && !slices.Contains(slices.Collect(maps.Values(same)), false) {
			s.remark(place, "the middleware %s has no effect; to remove the path of the domain from requests, add the label %s: \"true\"", middleware, marathon.StripPathLabel)
		} else {
			s.remark(place, "the middleware %s has no equivalent; it removes %s from requests, but the label %s removes the whole path of each domain",
				middleware, strings.Join(stripped[middleware], ","), marathon.StripPathLabel)
		}
	}
}

// checkEntryPoints reports the protection in the settings of Traefik itself.
func (s *composeService) checkEntryPoints() {
	var variables []string
	for _, name := range sortedKeys(s.Environment) {
		variables = append(variables, name+"="+*cmp.Or(s.Environment[name], new("")))
	}
	for key, settings := range [][]string{s.Entrypoint, s.Command, variables} {
		for _, found := range entryPointProtection().FindAllStringSubmatch(strings.Join(settings, "\n"), -1) {
			if isList := strings.EqualFold(found[2], "middlewares") && found[3] != ""; !isList || s.middlewares().protective(found[3]) != "" {
				s.warnOfProtection([]string{"entrypoint", "command", "environment"}[key], "Traefik's setting "+found[1], "the only protection of other services")
			}
		}
	}
}

func (s *composeService) warnOfProtection(key, subject, role string) {
	s.warnOnce(fmt.Sprintf("%s: service %s: %s has no effect, and may be %s; before you add a domain, see the labels TROUPE_PASSWORD and TROUPE_ALLOW",
		s.placeOf(key), s.Name, subject, role))
}

// usesMiddleware reports whether a router of the same service has a middleware.
func usesMiddleware(labels map[string]string, middleware string) bool {
	return slices.ContainsFunc(sortedKeys(labels), func(name string) bool {
		return strings.HasSuffix(name, ".middlewares") && routerSetting().MatchString(name) && slices.Contains(middlewaresIn(labels[name]), middleware)
	})
}

// publicEntryPoints are the usual names for the ports 80 and 443.
var publicEntryPoints = strings.Fields("web websecure web-secure http https")

// traefikProtection describes a label that may restrict access; empty for other labels.
func traefikProtection(name, value string, known middlewares) string {
	isPublic := func(entry string) bool {
		return slices.Contains(publicEntryPoints, strings.ToLower(strings.TrimSpace(entry)))
	}
	router := routerSetting().FindStringSubmatch(name)
	switch {
	case value == "":
	case frontendProtection().MatchString(name):
		return "the label " + name // Its value can contain passwords.
	case router == nil:
	case router[2] == "middlewares" && known.protective(value) != "":
		return "the middleware " + known.protective(value) + " of the router " + router[1]
	case router[2] == "tls.options":
		return "the TLS option " + value + " of the router " + router[1]
	case router[2] == "entrypoints" && !slices.ContainsFunc(strings.Split(value, ","), isPublic):
		return "the entry point " + value + " of the router " + router[1]
	}
	return ""
}

// traefikDomains returns the items of the domain label for the rules in labels with lowercase names, and the names of the
// rules that it can't express. An item never matches more than its rule.
func traefikDomains(labels map[string]string) (domains, others []string) {
	for _, name := range sortedKeys(labels) {
		var matches []hostAndPrefix
		var port string
		if router := routerLabel().FindStringSubmatch(name); router != nil {
			if strings.HasSuffix(labels["traefik.http.routers."+router[1]+".service"], "@internal") { // It leads to Traefik itself.
				continue
			}
			matches, port = parseRule(labels[name]), traefikPort(labels, router[1])
		} else if frontend := frontendLabel().FindStringSubmatch(name); frontend != nil {
			matches, port = parseFrontendRule(labels[name]), cmp.Or(labels["traefik."+frontend[1]+"port"], labels["traefik.port"])
		} else {
			continue
		}
		if _, err := strconv.ParseUint(port, 10, 16); err == nil {
			port = ":" + port
		} else {
			port = ""
		}
		plain := slices.DeleteFunc(slices.Clone(matches), func(m hostAndPrefix) bool {
			return !plainHost().MatchString(m.host) || !plainPrefix().MatchString(m.prefix)
		})
		if len(plain) == 0 || len(plain) < len(matches) {
			others = append(others, name)
		}
		for _, m := range plain {
			if item := m.host + port + m.prefix; !slices.Contains(domains, item) {
				domains = append(domains, item)
			}
		}
	}
	return domains, others
}

// traefikPort returns the port of a router's service. A router without a service uses the only one.
func traefikPort(labels map[string]string, router string) string {
	const prefix, suffix = "traefik.http.services.", ".loadbalancer.server.port"
	if service := labels["traefik.http.routers."+router+".service"]; service != "" {
		service, _, _ = strings.Cut(strings.ToLower(service), "@")
		return labels[prefix+service+suffix]
	}
	names := slices.DeleteFunc(sortedKeys(labels), func(name string) bool { return !strings.HasPrefix(name, prefix) || !strings.HasSuffix(name, suffix) })
	if len(names) != 1 {
		return ""
	}
	return labels[names[0]]
}

// hostAndPrefix is one of the alternatives that a rule matches. Either field can be empty.
type hostAndPrefix struct{ host, prefix string }

// matcher returns the alternatives of a matcher; nil for one without an equivalent.
func matcher(name string, arguments []string) (matches []hostAndPrefix) {
	for _, argument := range arguments {
		switch argument = strings.TrimSpace(argument); strings.ToLower(strings.TrimSpace(name)) {
		case "host":
			matches = append(matches, hostAndPrefix{host: strings.ToLower(argument)})
		case "pathprefix":
			matches = append(matches, hostAndPrefix{prefix: strings.TrimSuffix(argument, "/")})
		}
	}
	return matches
}

// both returns the alternatives that match two rules; nil if both have a host or a prefix, or if they are too many.
func both(left, right []hostAndPrefix) (matches []hostAndPrefix) {
	for _, l := range left {
		for _, r := range right {
			if l.host != "" && r.host != "" || l.prefix != "" && r.prefix != "" || len(matches) > 100 {
				return nil
			}
			matches = append(matches, hostAndPrefix{l.host + r.host, l.prefix + r.prefix})
		}
	}
	return matches
}

// parseFrontendRule parses a rule of version 1, such as Host:a.example,b.example;PathPrefix:/api.
func parseFrontendRule(rule string) []hostAndPrefix {
	matches := []hostAndPrefix{{}}
	for part := range strings.SplitSeq(strings.Trim(rule, "; "), ";") {
		name, arguments, _ := strings.Cut(part, ":")
		matches = both(matches, matcher(name, strings.Split(arguments, ",")))
	}
	return matches
}

// parseRule returns the alternatives of a rule of version 2 or later; nil if it has no equivalent.
func parseRule(rule string) []hostAndPrefix {
	parser := &ruleParser{tokens: ruleToken().FindAllString(rule, -1)}
	if matches := parser.alternatives(); len(parser.tokens) == 0 {
		return matches
	}
	return nil
}

// ruleParser parses a rule of version 2 or later, such as Host(`a.example`) && (PathPrefix(`/a`) || PathPrefix(`/b`)).
// Its methods return nil for a part without an equivalent.
type ruleParser struct{ tokens []string }

func (p *ruleParser) next() (token string) {
	if len(p.tokens) > 0 {
		token, p.tokens = p.tokens[0], p.tokens[1:]
	}
	return token
}

func (p *ruleParser) accept(token string) bool {
	return len(p.tokens) > 0 && p.tokens[0] == token && p.next() != ""
}

func (p *ruleParser) alternatives() []hostAndPrefix {
	matches := p.conjunction()
	for matches != nil && p.accept("||") {
		more := p.conjunction()
		if more == nil {
			return nil
		}
		matches = append(matches, more...)
	}
	return matches
}

func (p *ruleParser) conjunction() []hostAndPrefix {
	matches := p.operand()
	for matches != nil && p.accept("&&") {
		matches = both(matches, p.operand())
	}
	return matches
}

func (p *ruleParser) operand() (matches []hostAndPrefix) {
	if p.accept("(") {
		matches = p.alternatives()
	} else if name := p.next(); p.accept("(") {
		var arguments []string
		for more := true; more; more = p.accept(",") {
			arguments = append(arguments, strings.Trim(p.next(), "`\""))
		}
		matches = matcher(name, arguments)
	}
	if !p.accept(")") {
		return nil
	}
	return matches
}
