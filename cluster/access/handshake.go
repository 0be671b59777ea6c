package access

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/rs/zerolog"
	"github.com/xdg-go/scram"

	"github.com/troupe-project/troupe/cluster/internal/reload"
	"github.com/troupe-project/troupe/messages/pattern"
)

// Nodes authenticate each other with SCRAM-SHA-256 (RFC 5802). The secret is not transmitted, and neither an
// eavesdropper nor an impostor can reuse the messages. Secrets are used unchanged, without the password normalization
// of SASL.

// iterations is the number of hash iterations for a key, the minimum that RFC 7677 recommends.
const iterations = 4096

// mostIterations is the maximum that a node accepts from its peer, which could otherwise keep it busy for hours.
const mostIterations = 1 << 20

func newSCRAM(c Credential) *scram.Client {
	client, err := scram.SHA256.NewClientUnprepped(c.Principal, c.Secret, "")
	if err != nil {
		panic(err) // only returned for values that need normalization
	}
	return client.WithMinIterations(iterations)
}

// Prover authenticates this node to others with a credential.
type Prover struct{ own func() *ownCredential }

// ownCredential is a credential with its derived keys.
type ownCredential struct {
	Credential
	client *scram.Client
}

// NewProver returns a Prover for the credential.
func NewProver(c Credential) *Prover {
	own := &ownCredential{c, newSCRAM(c)}
	return &Prover{func() *ownCredential { return own }}
}

// ReadProver returns a Prover for the credential in a file, in the format of ReadCredential. A changed file is read
// again.
func ReadProver(path string, log zerolog.Logger) (*Prover, error) {
	path = strings.TrimPrefix(path, "file://")
	file, err := reload.New(log, func() (*ownCredential, error) {
		own, err := ReadCredential(path, log)
		if err != nil {
			return nil, err
		}
		return &ownCredential{*own, newSCRAM(*own)}, nil
	}, path)
	if err != nil {
		return nil, err
	}
	return &Prover{file.Now}, nil
}

// SetBasicAuth adds the credential to an HTTP request.
func (p *Prover) SetBasicAuth(request *http.Request) {
	own := p.own()
	request.SetBasicAuth(own.Principal, own.Secret)
}

// Begin returns the first message, and the state for the following ones.
func (p *Prover) Begin() (first string, proof Proof) {
	conversation := p.own().client.NewConversation()
	first, err := conversation.Step("")
	if err != nil {
		panic(err) // the first step doesn't depend on external data
	}
	return first, scramClient{conversation}
}

// scramClient is the dialing node's side of an authentication.
type scramClient struct{ conversation *scram.ClientConversation }

var iterationCount = pattern.Of(`,i=(\d+)`)

// Answer returns the proof for the peer's challenge.
func (p scramClient) Answer(challenge string) (string, error) {
	if found := iterationCount().FindStringSubmatch(challenge); found != nil {
		if n, err := strconv.Atoi(found[1]); err != nil || n > mostIterations {
			return "", fmt.Errorf("peer requested %s iterations", found[1])
		}
	}
	return p.conversation.Step(challenge)
}

// ErrRefused means that the peer rejected the credential.
var ErrRefused = errors.New("credential rejected")

// Accept returns ErrRefused if the peer rejected the proof, and another error if the peer doesn't know the secret.
func (p scramClient) Accept(verdict string) error {
	if strings.HasPrefix(verdict, "e=") {
		return ErrRefused
	}
	_, err := p.conversation.Step(verdict)
	return err
}

// scramServer is the listening node's side of an authentication.
type scramServer struct{ conversation *scram.ServerConversation }

// Examine returns the challenge for a node's first message.
func (c *Credentials) Examine(first string) (challenge string, examination Examination, err error) {
	server, err := scram.SHA256.NewServer(c.stored)
	if err != nil {
		return "", nil, err
	}
	conversation := server.NewConversation()
	challenge, err = conversation.Step(first)
	return challenge, scramServer{conversation}, err
}

// stored returns the data for verifying a proof. Unknown principals get a challenge, too, and their proof fails. The
// protocol therefore doesn't reveal which principals exist.
func (c *Credentials) stored(principal string) (scram.StoredCredentials, error) {
	salt := c.digest(principal)
	factors := scram.KeyFactors{Salt: string(salt[:16]), Iters: iterations}
	if one := c.find(principal); one != nil && !one.readOnly {
		return one.scram.GetStoredCredentialsWithError(factors)
	}
	return scram.StoredCredentials{KeyFactors: factors, StoredKey: random(), ServerKey: random()}, nil
}

// Judge verifies the proof, and returns the verdict to send. who is zero if the proof is invalid.
func (e scramServer) Judge(proof string) (who Principal, verdict string) {
	verdict, err := e.conversation.Step(proof)
	if err != nil || !e.conversation.Valid() {
		return Principal{}, cmp.Or(verdict, scram.ErrOtherError)
	}
	return Principal{Name: e.conversation.Username()}, verdict
}
