package marathon_test

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// entry is the part of the world that serves domains. Its commands in scripts are:
//
//	balancer HOST [frozen|stop] [haproxy] [closed] [busy=HOST] [down=HOST] [failing=HOST] [recovered=APP]
//	                      connects a balancer, which confirms all routes at once unless it is frozen. It reports the
//	                      instance on a host as busy or down, or its version as failing.
//	                      With hanging=HOST, only that instance fails. errors=N and canary-errors=N are those of 20 requests to the
//	                      versions on the hosts one and two. limited=APP has exceeded its share.
//	                      tcp=PORT+PORT are its open TCP ports, and another program has occupied=PORT.
//	                      idle=APP and waiting=APP report the requests of an app that can sleep. With slow, it receives no response.
//	ports [refused|silent]
//	                      sets how the routed ports of instances respond; by default, they accept connections
//	origin N              prints the origin for the executor's check of the Nth task
//	authority [elsewhere] [refuses] [unavailable] [busy] [retry-after=D] [suggests=D] [former] [deactivated] [hangs]
//	                      sets the outcome of orders: the domain doesn't answer, or the ACME server doesn't issue
//	                      certificates. They are valid for three hours, or for the time of valid=D. The server suggests
//	                      a renewal this long after the issue. With former, the stored certificates are from another server.
//	elapse D              advances the clock in steps, between which the balancers respond
//	domains ID            prints the domains of an app
type entry struct {
	balancers                       map[string]*pb.FetchRoutes   // next requests, by host; nil: frozen
	addresses                       map[string]string            // of the last instance on each host
	versions                        map[string]*pb.TrafficCounts // of the same instances
	elsewhere, refuses, unavailable bool
	busy, deactivated, hangs        bool
	retryAfter, suggests, valid     time.Duration
	thumbprint                      string
	stored                          map[string]*pb.CertificateTended // by domain
	polled                          map[string]time.Time             // last request of each balancer
	slow                            map[string]bool                  // by host
	showing                         bool
	portsRefuse, portsAreSilent     bool
}

// runEntry reports whether it knows the command.
func (w *world) runEntry(t *testing.T, d *datadriven.TestData) bool {
	e := &w.entry
	if e.balancers == nil {
		e.balancers, e.addresses, e.stored = map[string]*pb.FetchRoutes{}, map[string]string{}, map[string]*pb.CertificateTended{}
		e.polled, e.versions, e.slow = map[string]time.Time{}, map[string]*pb.TrafficCounts{}, map[string]bool{}
	}
	switch d.Cmd {
	case "balancer":
		host := d.CmdArgs[0].Key
		next := &pb.FetchRoutes{Term: e.balancers[host].GetTerm(), Number: e.balancers[host].GetNumber(), Stopping: d.HasArg("stop")}
		next.Balancer, next.Wait = &pb.Balancer{Host: host, HttpPort: 80, HttpsPort: 443, Haproxy: d.HasArg("haproxy")}, durationpb.New(time.Minute)
		next.Recovered = strings.Fields(argument(t, d, "recovered"))
		for name, ports := range map[string]*[]int32{"tcp": &next.Balancer.TcpPorts, "occupied": &next.Balancer.OccupiedPorts} {
			for text := range strings.FieldsSeq(strings.ReplaceAll(argument(t, d, name), "+", " ")) {
				port, _ := strconv.Atoi(text)
				*ports = append(*ports, int32(port))
			}
		}
		next.Limited = strings.Fields(argument(t, d, "limited"))
		next.Idle, next.Waiting = strings.Fields(argument(t, d, "idle")), strings.Fields(argument(t, d, "waiting"))
		e.slow[host] = d.HasArg("slow")
		if d.HasArg("closed") {
			next.Balancer.HttpPort, next.Balancer.HttpsPort = 0, 0
		}
		next.Busy = strings.Fields(e.addresses[argument(t, d, "busy")])
		for name := range strings.SplitSeq(argument(t, d, "down"), "+") {
			next.Down = append(next.Down, e.addresses[name])
		}
		if d.HasArg("failing") {
			next.Traffic = []*pb.TrafficCounts{e.versions[argument(t, d, "failing")]}
		}
		if d.HasArg("hanging") {
			next.Failing = []string{e.addresses[argument(t, d, "hanging")]}
		}
		for host, name := range map[string]string{"one": "errors", "two": "canary-errors"} {
			if counts := proto.CloneOf(e.versions[host]); d.HasArg(name) {
				d.ScanArgs(t, name, &counts.Errors)
				counts.Canary, counts.Latencies = e.versions["two"].Version, []uint64{20}
				next.Traffic = append(next.Traffic, counts)
			}
		}
		if e.balancers[host] = next; d.HasArg("frozen") || next.Stopping {
			delete(e.balancers, host)
		}
		if !d.HasArg("frozen") {
			e.polled[host] = w.rt.Now()
			w.receive(actors.PID{Name: "balancer-" + host, Address: self.Address}, next)
		}
	case "ports":
		e.portsRefuse, e.portsAreSilent = d.HasArg("refused"), d.HasArg("silent")
	case "origin":
		var task int
		fmt.Sscan(d.CmdArgs[0].Key, &task)
		for _, label := range w.tasks[task-1].GetLabels().GetLabels() {
			if label.GetKey() == local.CheckOriginLabel {
				fmt.Fprintln(&w.out, label.GetValue())
			}
		}
	case "authority":
		e.hangs = d.HasArg("hangs")
		e.elsewhere, e.refuses, e.unavailable = d.HasArg("elsewhere"), d.HasArg("refuses"), d.HasArg("unavailable")
		e.busy, e.deactivated = d.HasArg("busy"), d.HasArg("deactivated")
		duration := func(name string) time.Duration {
			value, _ := time.ParseDuration(argument(t, d, name))
			return value
		}
		e.retryAfter, e.suggests, e.valid = duration("retry-after"), duration("suggests"), duration("valid")
		for name, stored := range e.stored {
			if d.HasArg("former") {
				e.stored[name] = proto.CloneOf(stored)
				e.stored[name].FormerDirectory = "https://former.test"
			}
		}
	case "elapse":
		duration, err := time.ParseDuration(d.CmdArgs[0].Key)
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		for ; duration > 0; duration -= 9 * time.Second {
			w.see(w.rt.Advance(min(duration, 9*time.Second)))
		}
	case "domains":
		e.showing = true
		w.receive(client, &pb.FindApps{Id: d.CmdArgs[0].Key})
		e.showing = false
	default:
		return false
	}
	return true
}

// hostPort matches the random port of an instance.
var hostPort = regexp.MustCompile(`:31\d\d\d\b`)

// seeEntry reports whether it has handled a message.
func (w *world) seeEntry(to actors.PID, msg actors.Message) bool {
	switch msg := msg.(type) {
	case *pb.RoutesFetched:
		w.applyRoutes(to, msg)
	case *pb.Probe:
		if !msg.RoutedPort {
			return false
		}
		result := &pb.Probed{TaskId: msg.TaskId, Check: msg.Check, RoutedPort: true, Refused: w.entry.portsRefuse}
		if w.entry.portsRefuse || w.entry.portsAreSilent {
			result.Failure = "no connection"
		}
		w.receive(prober, result)
	case *pb.TendCertificate:
		if !w.entry.hangs || msg.Step == pb.TendCertificate_LOAD {
			w.receive(actors.PID{Name: marathon.Certifier, Address: self.Address}, w.tend(msg))
		}
	case *pb.AppsFound:
		if !w.entry.showing {
			return false
		}
		for _, d := range msg.Apps[0].Domains {
			fmt.Fprintln(&w.out, strings.TrimSpace(d.Url+" "+d.Expires+" "+d.RenewalError))
			for _, problem := range d.Problems {
				fmt.Fprintln(&w.out, hostPort.ReplaceAllString(strings.TrimSpace("- "+problem.Text+". "+problem.Advice), ""))
			}
		}
	default:
		return false
	}
	return true
}

func (w *world) applyRoutes(to actors.PID, fetched *pb.RoutesFetched) {
	host := strings.TrimPrefix(to.Name, "balancer-")
	last := w.entry.balancers[host]
	if last == nil || w.entry.slow[host] || fetched.Term == last.Term && fetched.Number < last.Number {
		return
	}
	if fetched.Term != last.Term || fetched.Number != last.Number {
		line := host + " gets"
		if fetched.Complete {
			line += " only"
		}
		for _, route := range fetched.Routes {
			for _, d := range slices.Concat(route.Domains, route.ExtendedDomains, route.TcpDomains) {
				if last.Balancer.Haproxy && !slices.Contains(route.Domains, d) {
					continue
				}
				line += fmt.Sprint(" ", d.Name+d.Path, d.Backends, d.Certificate)
				if rules := strings.Fields(d.Password + " " + d.Allow + " " + d.Redirect + map[bool]string{true: " strip"}[d.StripPath]); len(rules) > 0 {
					line += "(" + strings.Join(rules, " ") + ")"
				}
				line += map[bool]string{true: "(denied)"}[d.Denied] + map[bool]string{true: "(hsts)"}[d.Hsts]
				line += map[bool]string{true: "(proxy)"}[d.Tcp.GetProxyProtocol()] + map[bool]string{true: "(exclusive)"}[d.Tcp.GetExclusive()]
				for n, address := range d.Backends {
					at, _, _ := strings.Cut(address, ":")
					w.entry.addresses[at], w.entry.versions[at] = address, &pb.TrafficCounts{AppId: route.AppId, Version: d.Versions[n]}
				}
			}
			if route.Asleep {
				line += "(asleep)"
			}
			if route.Compress {
				line += "(gzip)"
			}
			if route.StopMessage != "" {
				line += fmt.Sprintf("(%q)", route.StopMessage)
			}
		}
		fmt.Fprintln(&w.out, hostPort.ReplaceAllString(line, ""))
	} else if w.rt.Now().Equal(w.entry.polled[host]) { // This response ends a request that the script has replaced.
		return
	}
	next := proto.CloneOf(last)
	next.Term, next.Number = fetched.Term, fetched.Number
	for _, route := range fetched.Routes { // As in a balancer, an instance ends the wait, and begins the idle time again.
		if len(route.Domains) > 0 && len(route.Domains[0].Backends) > 0 && fetched.Number != last.Number {
			next.Idle, next.Waiting = nil, nil
		}
	}
	w.entry.balancers[host], w.entry.polled[host] = next, w.rt.Now()
	w.receive(to, next)
}

// tend does what the adapter would do.
func (w *world) tend(msg *pb.TendCertificate) *pb.CertificateTended {
	e, now := &w.entry, w.rt.Now()
	stored := &pb.CertificateTended{Name: msg.Name}
	proto.Merge(stored, e.stored[msg.Name.Domain])
	stored.CheckFailure, stored.Thumbprint = "", cmp.Or(e.thumbprint, "print")
	switch {
	case msg.Step == pb.TendCertificate_LOAD, msg.Step == pb.TendCertificate_FETCH_RENEWAL_INFO && e.suggests == 0:
		return stored
	case msg.Step == pb.TendCertificate_FETCH_RENEWAL_INFO:
		return &pb.CertificateTended{Name: msg.Name, SuggestedRenewal: timestamppb.New(stored.NotBefore.AsTime().Add(e.suggests)), InfoInterval: durationpb.New(10 * time.Minute)}
	case e.elsewhere:
		stored.CheckFailure = msg.Name.Domain + " points to 192.0.2.1"
	}
	failure := &pb.OrderFailure{Time: timestamppb.New(now), Reason: "refused", Unchecked: e.elsewhere, Correctable: e.elsewhere, Temporary: e.busy}
	if last := stored.Failure; last != nil && last.Temporary == failure.Temporary {
		if failure.Repetitions = last.Repetitions; msg.Step != pb.TendCertificate_ORDER_IF_CORRECTED {
			failure.Repetitions++
		}
	}
	if e.retryAfter > 0 {
		failure.RetryAfter = timestamppb.New(now.Add(e.retryAfter))
	}
	switch {
	case e.elsewhere && msg.Step != pb.TendCertificate_ORDER_UNCHECKED:
		return stored
	case e.deactivated || msg.Thumbprint != stored.Thumbprint:
		fmt.Fprintln(&w.out, now.Format("15:04"), "account replaced")
		e.deactivated, e.thumbprint = false, "other"
		return &pb.CertificateTended{Name: msg.Name, Error: "replaced", AccountReplaced: true, Thumbprint: e.thumbprint}
	case e.unavailable:
		fmt.Fprintln(&w.out, now.Format(time.TimeOnly), "attempt")
		return &pb.CertificateTended{Name: msg.Name, Error: "connection refused"}
	case e.elsewhere, e.refuses, e.busy:
		stored.Failure = failure
	default:
		stored.Certificate, stored.Failure, stored.FormerDirectory = "#"+now.Format("15:04"), nil, ""
		stored.NotBefore, stored.NotAfter = timestamppb.New(now), timestamppb.New(now.Add(cmp.Or(e.valid, 3*time.Hour)))
	}
	fmt.Fprintln(&w.out, now.Format("15:04"), "order for", msg.Name.Domain)
	e.stored[msg.Name.Domain] = stored
	return stored
}

// A balancer skips one more check of new instances for every ten balancers, so that about ten of them check each instance.
func TestBalancersShareChecks(t *testing.T) {
	for balancers, want := range map[int]uint32{1: 0, 9: 0, 10: 1, 35: 3} {
		w := &world{t: t}
		w.start(false)
		for n := range balancers {
			host := fmt.Sprint("lb", n)
			request := &pb.FetchRoutes{Balancer: &pb.Balancer{Host: host, HttpPort: 80}, Wait: durationpb.New(time.Second)}
			w.receive(actors.PID{Name: "balancer-" + host, Address: self.Address}, request)
		}
		w.see(w.rt.Advance(2 * time.Second))
		if fetched := lastSent[*pb.RoutesFetched](w); fetched == nil || fetched.SkippedChecks != want {
			t.Errorf("%d balancers: got %v, want %d skipped checks", balancers, fetched, want)
		}
	}
}
