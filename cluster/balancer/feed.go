package balancer

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Consumer uses the routes of a Feed. Its methods are not called concurrently.
type Consumer interface {
	// Use replaces the routes, which are by app ID, and the thumbprint for ACME challenges. It must not change them.
	Use(routes map[string]*pb.Route, thumbprint string)
	// Report sets the fields Busy, Down, Failing, Limited, Idle, Waiting, Traffic, Recovered and Balancer of the next request.
	Report(*pb.FetchRoutes)
}

// Feed follows the routes and certificates in Marathon. While Marathon is unavailable, the last ones remain valid.
type Feed struct {
	Client *http.Client
	// Find returns the URL of Marathon's API. It is called again after each failure.
	Find func(context.Context) (string, error)
	// Host and Name identify the balancer.
	Host, Name string
	// Transient means that Marathon doesn't report the balancer after it has disconnected.
	Transient bool
	// Dir is the directory for the copy, and for the samples of the traffic.
	Dir string
	Log zerolog.Logger

	marathon      atomic.Pointer[string]   // result of Find; nil after a failure
	current       atomic.Pointer[snapshot] // never nil after Start
	ports         atomic.Pointer[[2]int]   // HTTP and HTTPS
	certificates  sync.Map                 // of *certificate, by domain
	passwords     sync.Map                 // of *users, by secret
	routesChanged chan struct{}
	contact       atomic.Int64                       // time of the last response, in seconds
	skippedChecks atomic.Uint32                      // of the last response
	fetchFails    atomic.Bool                        // The last attempt to fetch certificates has failed.
	passwordsFail atomic.Bool                        // The last attempt to fetch passwords has failed.
	interrupt     atomic.Pointer[context.CancelFunc] // of the current request
}

// snapshot contains all routes. It doesn't change.
type snapshot struct {
	routes     map[string]*pb.Route // by app ID
	thumbprint string
}

const (
	// routesWait is how long Marathon delays a response without changes. With shortWait, it learns soon that the last
	// request to an instance has ended, or that a certificate has arrived.
	routesWait, shortWait = 2 * time.Second, 100 * time.Millisecond
	answerTimeout         = 3 * time.Second
	// A balancer is idle if it has had nothing new to report for idleTime. Marathon then holds its request for routesHold, and sends a
	// space after each routesWait. Other balancers don't ask for this, because ending a held request closes its connection.
	idleTime, routesHold = 12 * time.Second, 30 * time.Second
	// The delay after a failure doubles between these limits. After a failover, Marathon waits eight seconds for balancers.
	minRetryDelay, maxRetryDelay = 500 * time.Millisecond, 2 * time.Second
	// maxReported limits the lists in the URL of a request.
	maxReported = 200
	// anyAddress replaces a longer list of busy addresses. Marathon then waits before it kills any instance.
	anyAddress  = "*"
	maxResponse = 256 << 20
)

// Start passes the routes of the copy to the consumer, and follows Marathon until ctx ends. The returned channel is
// closed when the consumer has routes from either source; with nonEmpty, when it has at least one.
func (f *Feed) Start(ctx context.Context, background *sync.WaitGroup, to Consumer, nonEmpty bool) <-chan struct{} {
	known, toSave, toFetch, fetched := make(chan struct{}), make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{}, 1)
	announce := sync.OnceFunc(func() { close(known) })
	use := func(next *snapshot) {
		f.current.Store(next)
		if to.Use(next.routes, next.thumbprint); !nonEmpty || len(next.routes) > 0 {
			announce()
		}
	}
	f.current.Store(&snapshot{})
	f.routesChanged = make(chan struct{}, 1)
	if saved := f.load(); saved != nil {
		use(saved)
	}
	background.Go(func() { f.keepCopy(ctx, toSave, fetched) })
	background.Go(func() { f.keepCertificates(ctx, toFetch, func() { notify(fetched) }) })
	background.Go(func() {
		f.follow(ctx, to, func(next *snapshot) {
			use(next)
			notify(toSave)
			notify(toFetch)
			notify(f.routesChanged)
		})
	})
	return known
}

func notify(wakeup chan<- struct{}) {
	select {
	case wakeup <- struct{}{}:
	default:
	}
}

// SetPorts reports to Marathon that the balancer serves at these ports.
func (f *Feed) SetPorts(http, https int) {
	f.ports.Store(&[2]int{http, https})
	f.reportNow()
}

// reportNow ends the current request for routes, so that the next one reports a change.
func (f *Feed) reportNow() {
	if interrupt := f.interrupt.Load(); interrupt != nil {
		(*interrupt)()
	}
}

// drawsCheck decides at random whether this balancer is one of those that check a new instance.
func (f *Feed) drawsCheck() bool { return rand.Uint64N(uint64(f.skippedChecks.Load())+1) == 0 }

// follow requests changes until ctx ends. Each request confirms the previous response.
func (f *Feed) follow(ctx context.Context, to Consumer, use func(*snapshot)) {
	last, failure, delay := &pb.RoutesFetched{}, "", sleep.Backoff{Min: minRetryDelay, Max: maxRetryDelay}
	var reported string  // the last report
	var active time.Time // when it has last changed
	isNew := func(report url.Values) bool { return report.Encode() != reported }
	for ctx.Err() == nil {
		request, interrupt := context.WithCancel(ctx)
		f.interrupt.Store(&interrupt)
		fetched := &pb.RoutesFetched{}
		query := f.query(to, last)
		if isNew(query) || failure != "" || query.Get("wait") != routesWait.String() {
			reported, active = query.Encode(), time.Now()
		} else if time.Since(active) >= idleTime {
			query.Set("hold", routesHold.String())
		}
		query.Set("term", last.Term)
		query.Set("number", strconv.FormatUint(last.Number, 10))
		content, err := f.getHeld(request, "/v2/routes?"+query.Encode(), routesWait+answerTimeout, func() {
			if f.contact.Store(time.Now().Unix()); isNew(f.query(to, last)) {
				interrupt()
			}
		})
		if err == nil {
			err = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(content, fetched)
		}
		interrupted := request.Err() != nil
		interrupt()
		switch {
		case err == nil:
			if failure != "" || last.Term != fetched.Term {
				f.Log.Info().Msg("following the routes of Marathon")
			}
			f.contact.Store(time.Now().Unix())
			f.skippedChecks.Store(fetched.SkippedChecks)
			if fetched.Term != last.Term || fetched.Number != last.Number {
				use(f.current.Load().with(fetched))
			}
			last, failure = fetched, ""
			delay.Reset()
		case !interrupted:
			if failure != err.Error() {
				f.Log.Warn().Err(err).Msg("failed to fetch routes; keeping the last ones and retrying")
			}
			failure = err.Error()
			delay.Wait(ctx)
		}
	}
	if f.marathon.Load() != nil { // Otherwise, Marathon reports the balancer as lost.
		f.get(context.WithoutCancel(ctx), "/v2/routes?"+url.Values{"host": {f.Host}, "name": {f.Name}, "stopping": {"true"}}.Encode(), time.Second)
	}
}

// query returns the parameters that describe the state of the balancer; see FetchRoutes.
func (f *Feed) query(to Consumer, last *pb.RoutesFetched) url.Values {
	report, wait := &pb.FetchRoutes{Term: last.Term}, routesWait
	ports := f.ports.Load() // If it is set, the following report has the TCP ports too.
	to.Report(report)
	for _, domain := range f.lacking() {
		report.Lacking = append(report.Lacking, domain.Name)
	}
	if !report.Balancer.GetHaproxy() { // It serves no app with a password.
		f.reportPasswords(report)
	}
	if len(report.Busy) > 0 || len(report.Lacking) > 0 && !f.fetchFails.Load() || len(report.LackingPasswords) > 0 && !f.passwordsFail.Load() {
		wait = shortWait
	}
	if len(report.Busy) > maxReported {
		report.Busy = []string{anyAddress}
	}
	some := func(list []string) []string { return slices.Sorted(slices.Values(list))[:min(len(list), maxReported)] }
	query := url.Values{
		"host": {f.Host}, "name": {f.Name}, "wait": {wait.String()},
		"busy": some(report.Busy), "down": some(report.Down), "lacking": some(report.Lacking),
		"lacking_passwords": some(report.LackingPasswords), "unusable_passwords": some(report.UnusablePasswords), "kept": some(f.kept(time.Now())),
		"recovered": some(report.Recovered), "failing": some(report.Failing), "limited": some(report.Limited),
		"idle": some(report.Idle), "waiting": some(report.Waiting),
		"extended": {"true"}, "reports_recovery": {"true"}, // Marathon 0.4.0 needs both.
	}
	if f.Transient {
		query.Set("transient", "true")
	}
	for _, counts := range report.Traffic[:min(len(report.Traffic), maxReported)] {
		content, _ := proto.Marshal(counts) // Its texts come from a valid message.
		query.Add("traffic", base64.RawURLEncoding.EncodeToString(content))
	}
	slices.Sort(query["traffic"])
	if report.Balancer.GetHaproxy() {
		query.Set("haproxy", "true")
	}
	for _, port := range report.Balancer.GetTcpPorts() {
		query.Add("tcp_port", strconv.Itoa(int(port)))
	}
	for _, port := range report.Balancer.GetOccupiedPorts() {
		query.Add("occupied_port", strconv.Itoa(int(port)))
	}
	if ports != nil {
		query.Set("http_port", strconv.Itoa(ports[0]))
		query.Set("https_port", strconv.Itoa(ports[1]))
	}
	return query
}

// with returns the routes after a response.
func (s *snapshot) with(fetched *pb.RoutesFetched) *snapshot {
	next := &snapshot{routes: map[string]*pb.Route{}, thumbprint: s.thumbprint}
	if !fetched.Complete {
		maps.Copy(next.routes, s.routes)
	}
	for _, route := range fetched.Routes {
		if next.routes[route.AppId] = route; proto.Equal(route, &pb.Route{AppId: route.AppId}) { // It was removed.
			delete(next.routes, route.AppId)
		}
	}
	if pb.ChallengeToken(pb.ChallengePath+fetched.Thumbprint) != "" { // It has the same alphabet.
		next.thumbprint = fetched.Thumbprint
	}
	return next
}

// get returns the body of a response of Marathon.
func (f *Feed) get(ctx context.Context, path string, timeout time.Duration) ([]byte, error) {
	return f.getHeld(ctx, path, timeout, nil)
}

// getHeld is like get. Unless heartbeat is nil, each space before the body calls it, and restarts the timeout.
func (f *Feed) getHeld(caller context.Context, path string, timeout time.Duration, heartbeat func()) (content []byte, err error) {
	marathon := f.marathon.Load()
	if marathon == nil {
		found, err := f.Find(caller)
		if err != nil {
			return nil, err
		}
		marathon = &found
		f.marathon.Store(marathon)
	}
	defer func() {
		if err != nil && caller.Err() == nil {
			f.marathon.CompareAndSwap(marathon, nil)
		}
	}()
	ctx, cancel := context.WithCancelCause(caller)
	defer cancel(nil)
	silence := time.AfterFunc(timeout, func() { cancel(context.DeadlineExceeded) })
	defer silence.Stop()
	response, err := rest.Client{HTTP: f.Client, URL: *marathon}.Open(ctx, http.MethodGet, path, nil)
	if failed, ok := err.(*url.Error); ok { // Its text contains the query.
		failed.URL, _, _ = strings.Cut(failed.URL, "?")
	}
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body := bufio.NewReader(http.MaxBytesReader(nil, response.Body, maxResponse))
	for heartbeat != nil {
		if next, _ := body.Peek(1); string(next) != " " { // The next read repeats an error.
			break
		}
		body.Discard(1)
		heartbeat()
		silence.Reset(timeout)
	}
	if content, err = io.ReadAll(body); err != nil {
		return nil, fmt.Errorf("read the response: %w", err)
	}
	return content, nil
}
