package services

import (
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/trouble"
)

// Three masters don't help if Marathon depends on one host.
func TestWithoutStandby(t *testing.T) {
	three := []string{"a:5050", "b:5050", "c:5050"}
	first, second := trouble.Missing{Name: "instance marathon a:8443"}, trouble.Missing{Name: "instance marathon b:8443"}
	for name, test := range map[string]struct {
		masters    []string
		known      []trouble.Missing
		subscribed time.Duration
		next       string
	}{
		"local state":         {three, []trouble.Missing{{Name: "instance chronos a:4443"}}, time.Minute, "ssh a 'sudo troupe invite --master'"},
		"one instance":        {three, []trouble.Missing{first}, time.Minute, "ssh c 'sudo systemctl enable --now troupe-marathon'"},
		"a standby":           {three, []trouble.Missing{first, second}, time.Minute, ""},
		"just subscribed":     {three, nil, time.Second, ""},
		"one master":          {three[:1], nil, time.Minute, ""},
		"masters on one host": {[]string{"a:5050", "a:5051", "a:5052"}, nil, time.Minute, ""},
	} {
		services := []Service{{Name: "marathon", Kind: "marathon", URL: "https://a:8443", registered: 100}, {Name: "spark", URL: "http://a:4040"}}
		next := ""
		for _, found := range WithoutStandby(services, test.known, test.masters, time.Unix(100, 0).Add(test.subscribed), func(host string) string { return host }) {
			next += found.Next
		}
		if next != test.next {
			t.Errorf("%s: the next step is %q, want %q", name, next, test.next)
		}
	}
}
