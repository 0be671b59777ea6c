package invitation

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/troupe-project/troupe/cluster/rest"
)

// Path is the path of Handler on masters.
const Path = "/join"

// mostBytes limits the size of responses.
const mostBytes = 1 << 20

// Applicant is a host that joins, with what it has from an earlier join.
type Applicant struct {
	Hostname, Secret string
	// Certificate proves the host's record; optional.
	Certificate tls.Certificate
	// Update keeps that record even if the hostname has changed.
	Update bool
}

// Join is like the function Join.
func (a Applicant) Join(ctx context.Context, master string, token Token) (*Membership, error) {
	authority, err := send(ctx, &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true}, http.MethodGet, master, nil) // The digest is compared below.
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(authority)
	if block == nil {
		return nil, fmt.Errorf("%s is not a master that lets hosts join; run `sudo troupe invite` there", master)
	}
	if sha256.Sum256(block.Bytes) != token.authority {
		return nil, fmt.Errorf("%s belongs to another cluster than the token", master)
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	body := request{Secret: token.secret[:], Name: a.Hostname, Proof: proofOf(a.Secret, digest(token.secret[:])), Update: a.Update}
	config := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: trusted}
	if own := a.Certificate.Leaf; own != nil {
		if _, err := own.Verify(x509.VerifyOptions{Roots: trusted}); err == nil { // Otherwise, the master would refuse the connection.
			config.Certificates = []tls.Certificate{a.Certificate}
		}
	}
	answer, err := send(ctx, config, http.MethodPost, master, body)
	if err != nil {
		return nil, err
	}
	member := &Membership{Authority: authority}
	return member, json.Unmarshal(answer, member)
}

func send(ctx context.Context, config *tls.Config, method, master string, body any) (answer []byte, err error) {
	client := &http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	_, err = rest.Client{HTTP: client, URL: "https://" + master, Limit: mostBytes}.Call(ctx, method, Path, body, &answer)
	switch refused := rest.Refusal(err); {
	case err == nil:
		return answer, nil
	case refused == nil:
		return nil, fmt.Errorf("can't reach the master: %w", err)
	case refused.StatusCode == http.StatusForbidden, refused.StatusCode == http.StatusServiceUnavailable:
		return nil, errors.New(refused.Text())
	default:
		return nil, fmt.Errorf("%s returned %s for %s; run `sudo troupe invite` there", master, refused.Status, Path)
	}
}
