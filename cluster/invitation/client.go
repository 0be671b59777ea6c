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

// Join requests the files of a member for the host with this name. The token's secret is sent only to a master whose
// certificate is signed by the token's authority.
func Join(ctx context.Context, master string, token Token, name string) (*Membership, error) {
	return Rejoin(ctx, master, token, name, "")
}

// Rejoin is like Join, for a host that may have joined before. It keeps its principal if the secret is that of its
// credential. The secret itself isn't sent.
func Rejoin(ctx context.Context, master string, token Token, name, secret string) (*Membership, error) {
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
	body := request{token.secret[:], name, proofOf(secret, digest(token.secret[:]))}
	answer, err := send(ctx, &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: trusted}, http.MethodPost, master, body)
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
