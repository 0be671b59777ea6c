package egress

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
)

// Check makes no connections, so these addresses are only values.
func TestCheck(t *testing.T) {
	policy := Policy{IsTroupe: func(_ context.Context, to netip.AddrPort) bool { return to.String() == "10.0.0.1:5050" }}
	for want, addresses := range map[string]string{
		"loopback":       "127.0.0.1:80 127.8.9.1:9000 [::1]:80 [::ffff:127.0.0.1]:80 0.0.0.0:80 [::]:80 [64:ff9b::7f00:1]:80",
		"link-local":     "169.254.169.254:80 [::ffff:169.254.0.1]:80 [fe80::1%eth0]:443 [64:ff9b::a9fe:a9fe]:80",
		"the address":    "[fd00:ec2::254]:80 [fd00:ec2::254%eth0]:80 100.100.100.200:80 224.0.0.1:80 255.255.255.255:80",
		"port of Troupe": "10.0.0.1:5050 [::ffff:10.0.0.1]:5050",
		"":               "10.0.0.1:5000 10.0.0.2:5050 192.0.2.1:443 [2001:db8::1]:443 [fd00::1]:80",
	} {
		for address := range strings.FieldsSeq(addresses) {
			err := policy.Check(t.Context(), netip.MustParseAddrPort(address))
			if errors.Is(err, ErrForbidden) != (want != "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", address, err, want)
			}
		}
	}
}

func TestCheckLiteral(t *testing.T) {
	for forbidden, hosts := range map[bool]string{
		true:  "localhost LocalHost.:5000 a.localhost 127.0.0.1:9000 [::1]:80 [::1] 169.254.169.254 127.1:80 0x7f.1 2130706433 0177.0.0.1",
		false: "registry.example:5050 10.0.0.1:5000 localhost.example 1host registry 1.example",
	} {
		for host := range strings.FieldsSeq(hosts) {
			if err := CheckLiteral(host); (err != nil) != forbidden {
				t.Errorf("%s: got %v, want forbidden=%v", host, err, forbidden)
			}
		}
	}
}

// The server is on loopback. Requests reach it only as the operator's proxy, which forwards nothing.
func TestTransport(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		http.Redirect(w, r, "http://"+r.FormValue("to"), http.StatusFound)
	}))
	defer server.Close()
	own, _ := url.Parse(server.URL)
	direct := http.Client{Transport: Policy{}.Transport(&http.Transport{})}
	for _, host := range []string{own.Host, "localhost:" + own.Port()} {
		if _, err := direct.Get("http://" + host); !errors.Is(err, ErrForbidden) || requests.Load() != 0 {
			t.Errorf("%s: got %v after %d requests", host, err, requests.Load())
		}
	}
	proxied := http.Client{Transport: Policy{}.Transport(&http.Transport{Proxy: http.ProxyURL(own)})}
	if _, err := proxied.Get("http://192.0.2.1/?to=" + own.Host); !errors.Is(err, ErrForbidden) || requests.Load() != 1 {
		t.Errorf("redirect behind a proxy: got %v after %d requests, want 1", err, requests.Load())
	}
}
