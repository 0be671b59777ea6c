package marathon

import (
	"encoding/base64"
	"errors"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/secretstore"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// maxBalancerQuery limits what the scheduler keeps of each balancer.
const maxBalancerQuery = 128 << 10

// routes handles /v2/routes, which only load balancers may read. Its parameters are the fields of FetchRoutes, and
// `hold` for holdRoutes.
func (g *Gateway) routes(w http.ResponseWriter, r *http.Request, path []string) {
	switch {
	case len(path) == 2 && path[0] == "certificates":
		g.certificate(w, r, strings.ToValidUTF8(path[1], "?"))
		return
	case len(path) == 1 && path[0] == "passwords":
		g.passwords(w, r, strings.ToValidUTF8(r.URL.Query().Get("secret"), "?"))
		return
	case len(path) == 1 && path[0] == "apps":
		g.appsForHAProxy(w, r)
		return
	case len(path) == 1 && path[0] == "events":
		g.eventsForHAProxy(w, r)
		return
	case len(path) > 0:
		sendFailure(w, errUnknownPath)
		return
	}
	query := r.URL.Query()
	for _, values := range query {
		for i := range values {
			values[i] = strings.ToValidUTF8(values[i], "?")
		}
	}
	if host := query.Get("host"); host == "" || len(host) > 255 || len(r.URL.RawQuery) > maxBalancerQuery {
		sendError(w, http.StatusUnprocessableEntity, "Expected the parameter 'host' with the name of the load balancer's host, and a query of at most 128 KB")
		return
	}
	number := func(name string, bits int) uint64 {
		value, _ := strconv.ParseUint(query.Get(name), 10, bits) // The default of each is 0.
		return value
	}
	ports := func(name string) (list []int32) {
		for _, text := range query[name] {
			if port, err := strconv.ParseUint(text, 10, 16); err == nil {
				list = append(list, int32(port))
			}
		}
		return list
	}
	wait, _ := time.ParseDuration(query.Get("wait"))
	hold, _ := time.ParseDuration(query.Get("hold"))
	request := &pb.FetchRoutes{
		Balancer: &pb.Balancer{
			Host: query.Get("host"), Name: query.Get("name"), HttpPort: int32(number("http_port", 16)), HttpsPort: int32(number("https_port", 16)),
			Haproxy: flag(r, "haproxy", false), Transient: flag(r, "transient", false),
			TcpPorts: ports("tcp_port"), OccupiedPorts: ports("occupied_port"),
		},
		Term: query.Get("term"), Number: number("number", 64), Wait: durationpb.New(wait), Stopping: flag(r, "stopping", false),
		Busy: query["busy"], Down: query["down"], Lacking: query["lacking"], Traffic: parseTraffic(query["traffic"]),
		LackingPasswords: query["lacking_passwords"], UnusablePasswords: query["unusable_passwords"], Kept: query["kept"], Recovered: query["recovered"],
		Failing: query["failing"], Limited: query["limited"], Idle: query["idle"], Waiting: query["waiting"],
	}
	due := time.Now().Add(min(wait, heartbeatInterval))
	fetched, ok := gateway.Ask[*pb.RoutesFetched](g.API, w, r, request)
	if !ok {
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if isUneventful(request, fetched, due) {
		fetched = g.holdRoutes(r.Context(), w, request, fetched, min(hold, maxHold))
	}
	content, err := protojson.Marshal(fetched)
	if err != nil {
		sendError(w, http.StatusInternalServerError, err.Error())
		return
	}
	w.Write(content)
}

// parseTraffic decodes messages in Base64 for URLs. It omits invalid ones, because routes must not depend on statistics.
func parseTraffic(encoded []string) (traffic []*pb.TrafficCounts) {
	for _, text := range encoded {
		counts := &pb.TrafficCounts{}
		if content, err := base64.RawURLEncoding.DecodeString(text); err == nil && proto.Unmarshal(content, counts) == nil {
			traffic = append(traffic, counts)
		}
	}
	return traffic
}

// passwords sends a secret that an app names for its passwords. The masters check its format.
func (g *Gateway) passwords(w http.ResponseWriter, r *http.Request, secret string) {
	user, ok := gateway.Ask[*pb.PasswordsFound](g.API, w, r, &pb.FindPasswords{Secret: secret})
	if !ok {
		return
	}
	if client, _ := netip.ParseAddrPort(r.RemoteAddr); r.TLS == nil && !client.Addr().IsLoopback() {
		sendError(w, http.StatusForbidden, "Passwords are only sent over TLS or to this host; start Marathon with --ssl_keystore_path")
		return
	}
	content, err := g.config.Passwords(r.Context(), secret, user.Group, user.Confined)
	if err != nil {
		status := http.StatusServiceUnavailable // The balancer keeps the passwords that it has.
		if refusal, is := errors.AsType[*secretstore.Error](err); is && (errors.Is(err, secretstore.ErrNotFound) || refusal.Status == http.StatusUnprocessableEntity) {
			status = http.StatusUnprocessableEntity
		}
		sendError(w, status, err.Error())
		return
	}
	w.Header().Set("Content-Type", "text/plain")
	w.Write(content)
}

// certificate sends the certificate of a domain with its key. The key doesn't pass through the scheduler.
func (g *Gateway) certificate(w http.ResponseWriter, r *http.Request, domain string) {
	name, ok := gateway.Ask[*pb.CertificateName](g.API, w, r, &pb.FindCertificate{Domain: domain})
	if !ok {
		return
	}
	if client, _ := netip.ParseAddrPort(r.RemoteAddr); r.TLS == nil && !client.Addr().IsLoopback() {
		sendError(w, http.StatusForbidden, "Keys are only sent over TLS or to this host; start Marathon with --ssl_keystore_path")
		return
	}
	content, err := g.config.Certificate(r.Context(), name)
	if err != nil {
		sendError(w, http.StatusServiceUnavailable, err.Error())
		return
	}
	w.Header().Set("Content-Type", "application/x-pem-file")
	w.Write(content)
}

// renew handles /v2/apps/ID/renew, which Marathon doesn't have.
func (g *Gateway) renew(w http.ResponseWriter, r *http.Request, id string) {
	request := &pb.RenewCertificates{AppId: id, Domain: strings.ToValidUTF8(r.URL.Query().Get("domain"), "?")}
	if started, ok := gateway.Ask[*pb.RenewalsStarted](g.API, w, r, request); ok {
		web.Value(w, http.StatusAccepted, object{"domains": objectsOf(started.Domains)})
	}
}

// balancers handles /v2/balancers/HOST, which Marathon doesn't have.
func (g *Gateway) balancers(w http.ResponseWriter, r *http.Request, path []string) {
	if len(path) != 1 {
		sendFailure(w, errUnknownPath)
	} else if g.Allowed(w, r, http.MethodDelete) {
		if _, ok := gateway.Ask[*pb.BalancersForgotten](g.API, w, r, &pb.ForgetBalancers{Host: strings.ToValidUTF8(path[0], "?")}); ok {
			w.WriteHeader(http.StatusNoContent)
		}
	}
}
