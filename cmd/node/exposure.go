package node

import (
	"context"
	"net"
	"strings"

	"github.com/troupe-project/troupe/messages/trouble"
)

// exposure reports a node through which other machines can run commands without a credential.
func exposure(place Place, missingFlags []string) finder {
	host, _, _ := net.SplitHostPort(place.Bind)
	requiresCertificates := place.TLS != nil && place.TLS.RequireClientCert && !place.TLS.Downgrade
	return func(context.Context) []*trouble.Trouble {
		if len(missingFlags) == 0 || requiresCertificates || net.ParseIP(host).IsLoopback() {
			return nil
		}
		return []*trouble.Trouble{{
			Kind: "unauthenticated", Next: "ss --listening --tcp --numeric --processes", OnHost: true,
			Text: "anyone who reaches " + place.Bind + " can run commands without a credential; set " + strings.Join(missingFlags, ", "),
		}}
	}
}
