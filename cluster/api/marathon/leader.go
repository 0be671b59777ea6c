package marathon

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/internal/verbosity"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/standby"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/rights"
)

// leaderHeader is the header with the leader in all responses, and ViaHeader the header of requests that a standby has
// forwarded.
const (
	leaderHeader = "X-Marathon-Leader"
	ViaHeader    = "X-Marathon-Via"
)

// Standing returns the API of an instance that may be a standby. Each instance responds itself to requests about its
// process, such as health checks.
func Standing(front *standby.Front) http.Handler {
	idle := New(Config{}, nil, actors.PID{})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, leads := front.Leader(); !leads {
			switch strings.Trim(r.URL.Path, "/") {
			case "ping":
				idle.ping(w, r, nil)
				return
			case "v2/events":
				// Event streams are redirected instead of forwarded, because they would permanently occupy a connection
				// of this instance.
				if handler, leader := front.Await(r.Context()); handler == nil && leader != "" {
					http.Redirect(w, r, front.Scheme()+"://"+leader+r.URL.RequestURI(), http.StatusFound)
					return
				}
			}
		}
		front.ServeHTTP(w, r)
	})
}

// leader handles /v2/leader. Standbys forward the request to the leader.
func (g *Gateway) leader(w http.ResponseWriter, r *http.Request, _ []string) {
	if !g.Allowed(w, r, http.MethodGet, http.MethodDelete) {
		return
	}
	switch {
	case r.Method != http.MethodDelete:
		web.Value(w, http.StatusOK, object{"leader": g.Address})
	case g.config.Abdicate == nil:
		sendError(w, http.StatusNotFound, "There is no other instance, because this one was started without --zk")
	case r.URL.Query().Has("backup") || r.URL.Query().Has("restore"):
		sendError(w, http.StatusUnprocessableEntity, "backup and restore are not supported; apps can be taken from /v2/groups")
	default:
		web.Value(w, http.StatusOK, object{"message": "Leadership abdicated"})
		http.NewResponseController(w).Flush() // The end of the term closes this connection.
		g.config.Abdicate()
	}
}

// info handles /v2/info, with the flags in the same groups as in Marathon.
func (g *Gateway) info(w http.ResponseWriter, r *http.Request, _ []string) {
	found, ok := gateway.Ask[*pb.InfoFound](g.API, w, r, &pb.FindInfo{})
	if !ok {
		return
	}
	marathon, server, ensemble := object{}, object{}, object{}
	for name, value := range g.config.Flags {
		switch {
		case access.Rights(r).Level("/") < rights.Viewer:
		case name == "zk" || strings.HasPrefix(name, "zk_"):
			ensemble[name] = value
		case name == "http_port" || name == "https_port":
			server[name] = value
			fallthrough // Marathon has them in both groups.
		default:
			marathon[name] = value
		}
	}
	info := object{
		"name": "marathon", "version": g.config.Version, "elected": true, "leader": g.Address,
		"marathon_config": marathon, "http_config": server, "zookeeper_config": ensemble,
	}
	if found.MasterUrl != "" {
		marathon["mesos_leader_ui_url"] = found.MasterUrl
	}
	if found.FrameworkId != "" {
		info["frameworkId"] = found.FrameworkId
	}
	if cluster := g.ClusterName(); cluster != "" {
		info["cluster"] = cluster
	}
	if info = gateway.WithLevels(r, info); g.config.ExactInfo {
		sendAs(w, r, http.StatusOK, "info", info)
		return
	}
	web.Value(w, http.StatusOK, info)
}

func (g *Gateway) ping(w http.ResponseWriter, r *http.Request, _ []string) {
	if !g.Allowed(w, r, http.MethodGet) {
		return
	}
	accept := r.Header.Get("Accept")
	switch {
	case accept == "", strings.Contains(accept, "*/*"), strings.Contains(accept, "text/"):
	case strings.Contains(accept, "application/json"), strings.Contains(accept, "application/*"):
		web.Value(w, http.StatusOK, "pong")
		return
	default:
		w.WriteHeader(http.StatusNoContent)
		return
	}
	w.Header().Set("Content-Type", "text/plain")
	w.Write([]byte("pong"))
}

// health reports whether apps are available, which takes slightly longer after a start than /ping.
func (g *Gateway) health(w http.ResponseWriter, r *http.Request, _ []string) {
	if _, ok := gateway.Ask[*pb.InfoFound](g.API, w, r, &pb.FindInfo{}); ok {
		w.WriteHeader(http.StatusOK)
	}
}

// plugins handles /v2/plugins for the web UI. There are no plugins.
func (g *Gateway) plugins(w http.ResponseWriter, r *http.Request, path []string) {
	if len(path) > 0 {
		sendError(w, http.StatusNotFound, "There are no plugins")
		return
	}
	if g.Allowed(w, r, http.MethodGet) {
		web.Value(w, http.StatusOK, object{"plugins": []object{}})
	}
}

// artifacts responds like Marathon without an artifact store.
func (g *Gateway) artifacts(w http.ResponseWriter, _ *http.Request, _ []string) {
	sendError(w, http.StatusNotFound, "There is no artifact store. Store the file where agents can read it, and add its URI to the app's 'fetch'")
}

// metrics handles /metrics, in JSON, or as text for Prometheus, which can also use /metrics/prometheus.
func (g *Gateway) metrics(w http.ResponseWriter, r *http.Request, path []string) {
	found, ok := gateway.Ask[*pb.MetricsFound](g.API, w, r, &pb.FindMetrics{})
	if !ok {
		return
	}
	present := maps.Clone(found.Gauges) // The scheduler's recorder may still read the response.
	present["leadership.duration.gauge.seconds"] = int64(time.Since(g.began).Seconds())
	gateway.Metrics{Prefix: "marathon.", Gauges: present, Counters: found.Counters}.Send(w, r, len(path) > 0)
}

// flags handles /config, which returns all settings.
func (g *Gateway) flags(w http.ResponseWriter, r *http.Request, _ []string) {
	web.Value(w, http.StatusOK, g.config.Flags)
}

// rootLogger is the name of Marathon's root logger. Here it is the only logger.
const rootLogger = "ROOT"

// loggerChange is a request to change the log level, temporarily or permanently.
type loggerChange struct {
	Level           string `json:"level"`
	Logger          string `json:"logger"`
	DurationSeconds *int   `json:"durationSeconds,omitempty"`
}

// logging handles /logging, which returns or changes the log level.
func (g *Gateway) logging(w http.ResponseWriter, r *http.Request, _ []string) {
	if !g.Allowed(w, r, http.MethodGet, http.MethodPost) {
		return
	}
	if r.Method != http.MethodPost {
		web.Value(w, http.StatusOK, object{rootLogger: strings.ToUpper(zerolog.GlobalLevel().String())})
		return
	}
	var change loggerChange
	if !g.readInto(w, r, &change) {
		return
	}
	level, err := zerolog.ParseLevel(strings.ToLower(change.Level))
	var wrong []typeError
	if err != nil || level < zerolog.TraceLevel || level > zerolog.ErrorLevel {
		wrong = append(wrong, typeError{"/level", []string{"expected trace, debug, info, warn or error, not '" + change.Level + "'"}})
	}
	if change.Logger != rootLogger {
		wrong = append(wrong, typeError{"/logger", []string{"the only logger is " + rootLogger}})
	}
	if change.DurationSeconds != nil && *change.DurationSeconds < 1 {
		wrong = append(wrong, typeError{"/durationSeconds", []string{"expected at least 1, or nothing to change the level permanently"}})
	}
	if len(wrong) > 0 {
		web.Value(w, http.StatusUnprocessableEntity, object{"message": "Object is not valid", "details": wrong})
		return
	}
	verbosity.Set(level, time.Duration(*cmp.Or(change.DurationSeconds, new(0)))*time.Second)
	web.Value(w, http.StatusOK, change)
}

// Limit responds with status 503 to requests above the maximum number of concurrent ones. Event streams are not
// counted. 0: no limit.
func Limit(next http.Handler, most uint) http.Handler {
	if most == 0 {
		return next
	}
	slots := make(chan struct{}, most)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Trim(r.URL.Path, "/") == "v2/events" {
			next.ServeHTTP(w, r)
			return
		}
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
			next.ServeHTTP(w, r)
		default:
			sendError(w, http.StatusServiceUnavailable, fmt.Sprintf("Too many concurrent requests! Allowed: %d.", most))
		}
	})
}
