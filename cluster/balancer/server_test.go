package balancer

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
)

func TestHandshakes(t *testing.T) {
	for _, test := range []struct{ name, serverName, protocol, trusted, want string }{
		{"HTTP/1.0", shop, "http/1.0", "192.0.2.0/24", "200 0"},
		{"proxy without a server name", "", "http/1.1", "127.0.0.0/8", "200 0"},
		{"proxy with an unknown name", "other.example.com", "http/1.1", "127.0.0.0/8", "remote error: tls: internal error"},
		{"client without a server name", "", "http/1.1", "192.0.2.0/24", "remote error: tls: internal error"},
	} {
		f := serve(t, func(s *Server) { s.TrustedProxies = []netip.Prefix{netip.MustParsePrefix(test.trusted)} }, instance(t, echo))
		var response *http.Response
		conn, err := tls.Dial("tcp", f.secure, &tls.Config{ServerName: test.serverName, NextProtos: []string{test.protocol}, InsecureSkipVerify: true})
		if err == nil {
			t.Cleanup(func() { conn.Close() })
			fmt.Fprintf(conn, "GET / %s\r\nHost: %s\r\nConnection: close\r\n\r\n", strings.ToUpper(test.protocol), shop)
			response, err = http.ReadResponse(bufio.NewReader(conn), nil)
		}
		if got := answer(response, err); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}
