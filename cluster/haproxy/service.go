package haproxy

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/pattern"
)

// service is a port of an app with the settings from its labels.
type service struct {
	app         *servedApp
	options     *Options
	index, port int
	chosen      bool // The port is from a label, not assigned by Marathon.
	isOn        bool
	groups      []string

	isClosed bool // Nothing listens on the service port.
	isLocked bool // All requests are denied.

	hosts, paths          []string // Without paths (nil), all paths of the hosts.
	ignoreCase            bool     // for paths
	weight                *int
	mode, balance         string
	bind, bindOptions     string
	certificate           string // path of the file
	sticky                bool
	redirect, hsts        bool
	realm, user, password string
	networks              []string
	checked               int // index of the port for health checks
	proxyPath, rootPath   string
	redirectPath          string
	templates             Templates // custom templates of the app
}

// name returns the name of the service's backend.
func (s *service) name() string {
	return strings.ReplaceAll(s.app.ID[1:], "/", "_") + "_" + strconv.Itoa(s.port)
}

// frontend returns the name of the frontend for the service port. HAProxy 3.3 and later reject a frontend with the name
// of a backend.
func (s *service) frontend() string { return s.name() + "_in" }

var indexed = pattern.Of(`^HAPROXY_([0-9]+)_(.*)$`)

// services returns the ports of an app that a balancer with these options serves.
func (a *servedApp) services(options *Options, remark func(app, text string)) (found []*service) {
	ports, groups, isInGroup := a.ServicePorts(), list(a.Labels["HAPROXY_GROUP"]), false
	for index, port := range ports {
		s := &service{
			app: a, options: options, index: index, checked: index, port: port,
			isOn: !options.Strict, groups: groups, balance: "roundrobin",
		}
		remarks := s.apply(a.Labels)
		if !isAny(s.groups, options.Groups) {
			continue
		}
		isInGroup = true
		if a.Labels[pb.PasswordLabel] != "" || a.Labels[pb.AllowLabel] != "" {
			remark(a.ID, "not served: only the built-in balancer enforces "+pb.PasswordLabel+" and "+pb.AllowLabel)
			return nil
		}
		for _, text := range remarks {
			remark(a.ID, text)
		}
		if s.isOn {
			found = append(found, s)
		}
	}
	switch {
	case isInGroup:
		for _, name := range a.unusedLabels(len(ports)) {
			remark(a.ID, name+" has no effect")
		}
	case len(ports) == 0 && len(groups) > 0 && isAny(groups, options.Groups):
		remark(a.ID, "not served: the app has no service port")
	case a.lacksGroup():
		remark(a.ID, "not served: the app has balancer labels, but no HAPROXY_GROUP")
	}
	return found
}

// unusedLabels returns labels that look like balancer labels, but are neither valid for the app nor for one of its
// ports.
func (a *servedApp) unusedLabels(ports int) (names []string) {
	for name := range a.Labels { // any order: sorted below
		if !strings.HasPrefix(name, "HAPROXY_") || slices.Contains(appLabels, name) {
			continue
		}
		if match := indexed().FindStringSubmatch(name); match != nil {
			if index, _ := strconv.Atoi(match[1]); index < ports {
				continue
			}
		}
		names = append(names, short(name))
	}
	slices.Sort(names)
	return names
}

// lacksGroup reports whether the app has port labels, but no group, so that only a balancer for all groups could serve
// it.
func (a *servedApp) lacksGroup() bool {
	isForPort := false
	for name := range a.Labels { // any order: only whether one exists
		if match := indexed().FindStringSubmatch(name); match != nil {
			isForPort = true
			if match[2] == "GROUP" {
				return false
			}
		}
	}
	return isForPort && list(a.Labels["HAPROXY_GROUP"]) == nil
}

// apply applies the labels for the service's port. It returns the labels without effect, and the reasons.
func (s *service) apply(all map[string]string) (remarks []string) {
	own := fmt.Sprintf("HAPROXY_%d_", s.index)
	var used []label
	for _, name := range slices.Sorted(maps.Keys(all)) {
		rest, isOwn := strings.CutPrefix(name, own)
		if !isOwn {
			continue
		}
		value := all[name]
		at := slices.IndexFunc(labels, func(l label) bool { return l.name == rest })
		switch {
		case at >= 0 && value == "" && rest != "GROUP": // Package templates contain empty labels for options that are not set.
		case at >= 0:
			if err := labels[at].take(s, value); err != nil {
				remarks = append(remarks, name+"="+err.Error()+labels[at].ifInvalid(s))
			} else if !slices.Contains(falseValues, strings.ToLower(value)) {
				used = append(used, labels[at])
			}
		case !templates[rest].isOfApp:
			remarks = append(remarks, short(name)+" has no effect")
		case !s.options.TemplateLabels:
			text := name + " has no effect: the balancer takes HAProxy directives from apps only with --template-labels"
			if restriction().MatchString(value) {
				text += lock(s)
			}
			remarks = append(remarks, text)
		default:
			if s.templates == nil {
				s.templates = Templates{}
			}
			s.templates[rest] = strings.ReplaceAll(value, "\r\n", "\n")
		}
	}
	if s.mode == "" {
		s.mode = "tcp"
		if s.hosts != nil || s.app.isHTTP(s.index) {
			s.mode = "http"
		}
	}
	for _, one := range used {
		if one.needs == nil {
			continue
		}
		if missing := one.needs(s); missing != "" {
			remarks = append(remarks, fmt.Sprintf("%s%s has no effect without %s%s", own, one.name, missing, one.ifInvalid(s)))
		}
	}
	if s.redirect && needsHost(s) == "" && s.options.HTTP != 0 && len(s.options.Certificates) == 0 && s.options.domains.dir == "" {
		remarks = append(remarks, own+"REDIRECT_TO_HTTPS redirects to a closed port: the balancer serves HTTPS only with --ssl-certs")
	}
	return remarks
}

// restriction matches HAProxy directives that restrict access.
var restriction = pattern.Of(`\b(deny|reject|auth|allow|tarpit|silent-drop)\b`)

// isAny reports whether one of the groups is wanted; * matches all groups.
func isAny(groups, wanted []string) bool {
	return slices.ContainsFunc(wanted, func(group string) bool { return group == "*" || slices.Contains(groups, group) })
}
