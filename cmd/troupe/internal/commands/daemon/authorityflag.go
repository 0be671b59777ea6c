package daemon

import (
	"crypto/tls"
	"net/http"

	"github.com/troupe-project/troupe/messages/pemfile"
)

// clientTrusting returns a client that trusts only the CA certificates in the file of a flag, or without a file those of the host.
func clientTrusting(flag, file string) (*http.Client, error) {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	if file != "" {
		authorities, err := pemfile.Authorities(file)
		if err != nil {
			return nil, inFlag(flag, err)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: authorities}
	}
	return &http.Client{Transport: transport}, nil
}
