package apps

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file finds the app of a URL. It uses the routes that the balancers have, and their router.

// site is a domain with its app.
type site struct {
	*pb.DomainStatus
	app, title string
}

// unroutedError means that no app gets the requests for a URL.
type unroutedError struct{ error }

// IsUnrouted reports whether an error is the complete explanation of a URL.
func IsUnrouted(err error) bool {
	_, is := errors.AsType[unroutedError](err)
	return is
}

// AppOrDomain returns the app with this ID or, if there is none, the one that serves this domain or URL.
func AppOrDomain(ctx context.Context, client marathonapi.Client, name string) (app ShownApp, err error) {
	address := name
	if !strings.Contains(name, "://") {
		app.App, err = appOrPod(ctx, client, name)
		if host, _, _ := strings.Cut(name, "/"); !cli.IsNotFound(err) || !strings.Contains(host, ".") {
			return app, err
		}
		address = "//" + name
	}
	target, err := url.Parse(address)
	if err != nil {
		return app, cli.NotFound(unroutedError{errors.New(cli.Printable("invalid URL: " + errors.Unwrap(err).Error()))})
	}
	host := strings.ToLower(strings.TrimSuffix(target.Hostname(), "."))
	found, err := client.AppsOfDomain(ctx, host)
	if err != nil {
		return app, err
	}
	id, route := routeOf(found, host, cmp.Or(target.RawPath, target.EscapedPath()))
	switch {
	case route == "" && address != name:
		return app, cli.NotFound(errors.New("no app has the ID or the domain " + name))
	case id == "":
		return app, cli.NotFound(unroutedError{errors.New(cli.Printable(cmp.Or(route, "no app has the domain "+host)))})
	}
	app.App, err = appOrPod(ctx, client, id)
	app.route = " " + route
	return app, err
}

// routeOf returns the app of a URL, and what a balancer does with it. Without an app, route is the reason; it is empty for an
// unknown host. An empty path stands for any app of the host.
func routeOf(apps []marathonapi.App, host, path string) (id, route string) {
	var router pb.Router[*site]
	sites := map[string][]*site{}
	for _, a := range apps {
		for _, d := range a.Domains {
			if len(d.Routes) == 0 { // The app gets none of its requests.
				continue
			}
			one := &site{d, a.GetId(), marathonapi.Title(d)}
			if router.AddName(d.Name); d.Routes[0].Tcp != nil {
				one.title = d.Url
			} else {
				router.Add(d.Name, d.Routes[0].Path, one)
			}
			sites[d.Name] = append(sites[d.Name], one)
		}
	}
	match := router.Find(host, path)
	if at := slices.IndexFunc(sites[match.Name], func(one *site) bool { return marathonapi.HasProblem(one.DomainStatus, "not_in_haproxy") }); at >= 0 {
		differing := sites[match.Name][at]
		return cmp.Or(match.Site, differing).app, "The URL may reach another app or none, because HAProxy doesn't follow the route " + differing.title + " of " + differing.app + "."
	}
	switch to := match.Site; {
	case match.Name == "":
		return "", ""
	case sites[match.Name][0].Directory != "" && pb.ChallengeToken(path) != "":
		return sites[match.Name][0].app, "The URL is an ACME challenge, which the load balancer answers itself."
	case to != nil && to.Routes[0].Redirect != "":
		domain, path := to.Routes[0].RedirectOf(cmp.Or(path, "/"))
		return to.app, "The URL takes the route " + to.title + ", which redirects to " + domain + path + "."
	case match.Ambiguous:
		return "", "the URL gets status 400, because its path contains .. and " + match.Name + " has routes by path"
	case to != nil:
		return to.app, describeMatch(match, path)
	}
	var titles []string
	for _, one := range sites[match.Name] {
		titles = append(titles, one.title)
	}
	use := "has only the routes " + strings.Join(titles, ", ")
	if !slices.ContainsFunc(sites[match.Name], (*site).IsHTTP) {
		use = "serves no HTTP, and only provides the certificate for " + strings.Join(titles, ", ")
	}
	if path == "" {
		return sites[match.Name][0].app, "The domain " + use + "."
	}
	return "", "the URL gets status 404, because the domain " + use
}

func describeMatch(match pb.Match[*site], path string) string {
	text := "The URL takes the route " + match.Site.title
	if len(match.Site.Routes) > 1 {
		text += ", and reaches only the versions whose protection it passes."
	}
	for _, r := range match.Site.Routes {
		received := r.ForwardedPath(path)
		if len(match.Site.Routes) == 1 {
			text += ", and the app receives the path " + received + "." + DescribeProtection(r)
		} else {
			text += " Version " + strings.Join(r.Versions, " or ") + " receives the path " + received + "." + cmp.Or(DescribeProtection(r), " It is open to everyone.")
		}
	}
	for _, guard := range match.Guards {
		for _, r := range guard.Routes {
			if protection := DescribeProtection(r); protection != "" {
				text += " The path is also a spelling of " + guard.title + "." + protection
			}
		}
	}
	return text
}

// DescribeProtection returns the sentences about the password and the allowed addresses of a route.
func DescribeProtection(r *pb.Domain) (text string) {
	if r.Denied {
		return " It gets status 403."
	}
	if r.Password != "" {
		text += " It requires a password from the secret " + r.Password + "."
	}
	if r.Allow != "" {
		text += " It allows only " + r.Allow + "."
	}
	return text
}
