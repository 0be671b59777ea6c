package certificates

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/troupe-project/troupe/cluster/certificates/pebbletest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

const (
	load, order, orderIfCorrected = pb.TendCertificate_LOAD, pb.TendCertificate_ORDER, pb.TendCertificate_ORDER_IF_CORRECTED
	fetchInfo                     = pb.TendCertificate_FETCH_RENEWAL_INFO
)

// issue returns the digest of a new certificate, which takes one order.
func (w *world) issue(former string) string {
	w.t.Helper()
	got := w.replace(former, order, w.ca.Orders()+1)
	if got.Certificate == former || got.Certificate == "" || got.Failure != nil || got.FormerDirectory != "" {
		w.t.Fatalf("got %v", got)
	}
	return got.Certificate
}

// refuse makes the ACME server respond to requests below a path with a problem. It returns their number.
func (w *world) refuse(path string, problem acme.Problem, header ...string) *int {
	count := new(int)
	w.intercept = func(out http.ResponseWriter, r *http.Request) bool {
		if !strings.Contains(r.URL.Path, path) {
			return false
		}
		*count++
		out.Header().Set("Content-Type", "application/problem+json")
		for pair := range slices.Chunk(header, 2) {
			out.Header().Add(pair[0], pair[1])
		}
		out.WriteHeader(problem.Status)
		json.NewEncoder(out).Encode(problem)
		return true
	}
	return count
}

// watch returns the payloads of the later requests to the ACME server.
func (w *world) watch() *strings.Builder {
	payloads := &strings.Builder{}
	w.intercept = func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Body != nil {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			var signed struct{ Payload string }
			json.Unmarshal(body, &signed)
			payload, _ := base64.RawURLEncoding.DecodeString(signed.Payload)
			payloads.Write(payload)
		}
		return false
	}
	return payloads
}

// account returns the account that the next leader would use.
func (w *world) account() (acme.Account, *acme.Client) {
	w.t.Helper()
	a, client := New(w.t.Context(), w.config), &acme.Client{Directory: w.config.Directory, HTTPClient: w.config.Client}
	if err := a.loadKey(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
	account, err := client.GetAccount(w.t.Context(), acme.Account{PrivateKey: a.key})
	if err != nil {
		w.t.Fatal(err)
	}
	return account, client
}

// The check follows a redirect to HTTPS, as the authority does, but none that can't lead to a balancer.
func TestRedirects(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	w := newWorld(t)
	w.pointHere()
	secure := httptest.NewTLSServer(http.HandlerFunc(w.serveChallenge))
	defer secure.Close()
	port := secure.Listener.Addr().(*net.TCPAddr).Port
	w.ca.Point("www."+shop, "127.0.0.1")
	for to, want := range map[string]string{
		fmt.Sprintf("https://%s:%d/login", shop, port):            "responds with status 301",
		fmt.Sprintf("http://%s:%d", shop, w.config.ChallengePort): "redirects to a server that responds with status 301",
		fmt.Sprintf("https://127.0.0.2:%d", port):                 "redirects to a server that can't be reached",
	} {
		w.redirect.Store(to)
		if got := w.tend(order, 0); !strings.Contains(got.CheckFailure, want) {
			t.Errorf("redirect to %s: got %v, want %s", to, got, want)
		}
	}
	var certificate string
	for _, host := range []string{shop, "www." + shop} {
		w.redirect.Store(fmt.Sprintf("https://%s:%d", host, port))
		certificate = w.issue(certificate)
	}

	// The same policy applies to the target of a redirect as to the domain.
	a := New(t.Context(), w.config)
	for want, challengePort := range map[string]int{"loopback": port, "the port": 80} {
		a.ChallengePort = uint16(challengePort)
		if _, err := a.dial(t.Context(), fmt.Sprintf("www.%s:%d", shop, port), shop, netip.Addr{}, true); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v for a confined app, want %s", err, want)
		}
	}
}

// A response that asks for a pause ends the step after one request, and the next leader knows the pause.
func TestTemporaryFailures(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	w := newWorld(t)
	w.pointHere()
	limited := acme.Problem{Status: http.StatusTooManyRequests, Type: acme.ProblemTypeRateLimited, Detail: "too many"}
	busy := acme.Problem{Status: http.StatusServiceUnavailable, Detail: "busy"}
	terms := acme.Problem{Status: http.StatusForbidden, Type: acme.ProblemTypeUserActionRequired, Instance: "https://acme.test/agree"}
	for i, c := range []struct {
		problem acme.Problem
		header  []string
		pause   time.Duration
		reason  string
	}{
		{busy, []string{"Retry-After", "600"}, 10 * time.Minute, "status 503: busy"},
		{limited, []string{"Retry-After", time.Now().Add(2 * time.Hour).UTC().Format(http.TimeFormat)}, 2 * time.Hour, "too many"},
		{limited, []string{"Retry-After", "99999999999999999999"}, maxRetryAfter, "too many"},
		{busy, []string{"Retry-After", "soon"}, 0, "busy"},
		{terms, []string{"Link", `<https://acme.test/dir>;rel="index", <https://acme.test/terms>; rel="terms-of-service"`}, 0, "https://acme.test/terms; visit https://acme.test/agree"},
	} {
		requests := w.refuse(pebbletest.OrderPath, c.problem, c.header...)
		w.tend(order, 0)
		got := w.tend(load, 0).Failure
		pause := max(time.Until(got.GetRetryAfter().AsTime()), 0)
		if *requests != 1 || !got.GetTemporary() || int(got.Repetitions) != i || (pause-c.pause).Abs() > time.Minute || !strings.Contains(got.Reason, c.reason) {
			t.Errorf("%v: got %d requests and %v", c, *requests, got)
		}
	}
	w.refuse(pebbletest.OrderPath, limited)
	if got := w.tend(order, 0).Failure; got == nil || got.Temporary || got.Repetitions != 0 {
		t.Errorf("got %v for a rate limit without a time", got)
	}

	// An order continues after the pause.
	w.refuse(pebbletest.FinalizePath, busy, "Retry-After", "5")
	w.tend(order, 1)
	w.intercept = nil
	if got := w.tend(order, 1); got.Certificate == "" || got.Failure != nil {
		t.Errorf("got %v", got)
	}
}

// If the authority fails at one of several addresses, the next order follows the correction of that address.
func TestCorrectedAddress(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	w := newWorld(t)
	w.pointHere()
	w.ca.Point(shop, "127.0.0.2", "127.0.0.1")
	if got := w.tend(order, 1).Failure; !got.GetCorrectable() || !strings.Contains(got.Reason, "also points to 127.0.0.2") {
		t.Errorf("got %v", got)
	}
	w.tend(orderIfCorrected, 1)
	for n := 1; n <= maxCorrections+1; n++ { // Addresses that keep changing don't cause more and more orders.
		w.ca.Point(shop, fmt.Sprint("127.0.0.", n+2), "127.0.0.1")
		if got := w.tend(orderIfCorrected, 1+min(n, maxCorrections)).Failure; got.Correctable != (n < maxCorrections) || got.Repetitions != 0 {
			t.Errorf("got %v after %d changes", got, n)
		}
	}
	if got := w.tend(order, maxCorrections+2).Failure; !got.GetCorrectable() || got.Repetitions != 1 {
		t.Errorf("got %v", got)
	}
	w.ca.Point(shop, "127.0.0.1")
	if got := w.tend(orderIfCorrected, maxCorrections+3); got.Certificate == "" {
		t.Errorf("got %v", got)
	}
}

func TestRenewalInfo(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	w := newWorld(t)
	w.pointHere()
	first := w.issue("")
	got, again := w.replace(first, fetchInfo, 1), w.replace(first, fetchInfo, 1)
	const day = 24 * time.Hour // Pebble suggests two days around two thirds of the lifetime.
	if at := got.SuggestedRenewal.AsTime(); (time.Until(at)-60*day).Abs() > day+time.Hour || !at.Equal(again.SuggestedRenewal.AsTime()) {
		t.Errorf("got %v, then %v", got, again)
	}
	requests := w.refuse("/renewalInfo/", acme.Problem{Status: http.StatusServiceUnavailable}, "Retry-After", "600")
	if got := w.replace(first, fetchInfo, 1); *requests != 1 || got.SuggestedRenewal != nil || got.InfoInterval.AsDuration().Round(time.Minute) != 10*time.Minute {
		t.Errorf("got %d requests and %v", *requests, got)
	}
	payloads := w.watch()
	if w.issue(first); !strings.Contains(payloads.String(), `"replaces":`) {
		t.Errorf("the order doesn't name the former certificate: %s", payloads)
	}
}

// An account is created with its binding and contact, and again if it is deactivated or gone.
func TestAccount(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	binding := pebbletest.Options{BindingID: "team", BindingKey: base64.RawURLEncoding.EncodeToString([]byte(strings.Repeat("key", 11)))}
	w := newWorldWith(t, binding)
	w.pointHere()
	if got := w.tend(order, 0).Failure; !got.GetTemporary() || !strings.Contains(got.Reason, "--acme_eab_key_id") {
		t.Errorf("got %v without a binding", got)
	}
	w.config.BindingID, w.config.BindingKey = binding.BindingID, binding.BindingKey
	var certificate string
	for _, w.config.Email = range []string{"first@example.com", "second@example.com"} {
		certificate = w.issue(certificate)
		if account, _ := w.account(); !slices.Equal(account.Contact, []string{"mailto:" + w.config.Email}) {
			t.Errorf("got the contact %v, want %s", account.Contact, w.config.Email)
		}
	}

	account, client := w.account()
	account.Status = acme.StatusDeactivated
	if _, err := client.UpdateAccount(t.Context(), account); err != nil {
		t.Fatal(err)
	}
	former := w.thumbprint.Load().(string)
	if got := w.replace(certificate, order, 2); !got.AccountReplaced || got.Thumbprint == former {
		t.Errorf("got %v", got)
	}
	stale := &pb.TendCertificate{Name: &pb.CertificateName{Domain: shop}, Step: pb.TendCertificate_ORDER_UNCHECKED, Replaces: certificate, Thumbprint: former}
	if got := New(t.Context(), w.config).respond(stale); !got.AccountReplaced {
		t.Errorf("got %v while the balancers have the former thumbprint", got)
	}
	w.pointHere()
	certificate = w.issue(certificate)

	// A new Pebble at the same URL knows neither the account nor the certificate.
	empty := newWorldWith(t, binding)
	empty.thumbprint.Store(w.thumbprint.Load())
	w.ca, w.acme = empty.ca, empty.acme
	w.acme.(*http.Transport).DialContext = func(_ context.Context, network, _ string) (net.Conn, error) {
		return net.Dial(network, strings.Split(empty.ca.Directory, "/")[2])
	}
	w.issue(certificate)
}

// A change of the ACME server keeps the certificate, unless it is from a staging server.
func TestOtherDirectory(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	w := newWorld(t)
	w.pointHere()
	production, trusted := w.config.Directory, w.issue("")
	w.config.Directory += "?staging"
	w.refuse(pebbletest.OrderPath, acme.Problem{Status: http.StatusForbidden})
	if got := w.replace(trusted, order, 1); got.Certificate != trusted || got.FormerDirectory != production || got.Failure == nil {
		t.Errorf("got %v after a change", got)
	}
	w.config.Directory, w.intercept = production, nil
	if got := w.tend(load, 1); got.Certificate != trusted || got.FormerDirectory != "" || got.Failure != nil {
		t.Errorf("got %v after the change back", got)
	}
	w.config.Directory += "?staging"
	w.issue(trusted)
	w.config.Directory = production
	if got := w.tend(load, 2); got.Certificate != "" || got.Error != "" {
		t.Errorf("got %v after a staging server", got)
	}
}
