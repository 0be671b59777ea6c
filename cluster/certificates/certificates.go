// Package certificates obtains the certificates of domains for Marathon.
//
// Marathon's scheduler decides when to order a certificate, and sends TendCertificate to an Adapter. The adapter talks
// to the ACME server and to the masters' store of secrets, and responds without keys. The store is the only state, so
// the next leader finds each certificate, continues an interrupted order, and respects the pause after a failed one.
package certificates

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/messages/egress"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/text"
)

// Config contains the settings of an Adapter.
type Config struct {
	Store secretstore.Client
	// Directory is the URL of the ACME server, and Client sends requests to it.
	Directory string
	Client    *http.Client
	// Email is the contact address of the account; optional.
	Email string
	// BindingID and BindingKey bind a new account to an existing one at the authority; optional. The key is in Base64
	// for URLs, without padding.
	BindingID, BindingKey string
	// Resolver and ChallengePort locate a domain as the ACME server does.
	Resolver      *net.Resolver
	ChallengePort uint16
	// Egress limits the addresses at which the domains of confined apps are checked.
	Egress egress.Policy
	Log    zerolog.Logger
}

// Adapter responds to TendCertificate. Create it with New.
type Adapter struct {
	Config
	term context.Context

	mu         sync.Mutex
	key        *ecdsa.PrivateKey // of the account; nil until it is loaded
	thumbprint string
	swept      time.Time

	registering sync.Mutex
	// keyIsNew means that the key has replaced another one, and has no account yet.
	keyIsNew    bool
	contactSent bool
}

// New returns an adapter that works until the term of its leader ends.
func New(term context.Context, config Config) *Adapter { return &Adapter{Config: config, term: term} }

// stepTimeout limits an order, which takes a few seconds.
const stepTimeout = 3 * time.Minute

// Receive implements actors.Adapter. The scheduler limits the number of concurrent requests.
func (a *Adapter) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	if request, ok := msg.(*pb.TendCertificate); ok {
		go func() { messenger.Send(from, a.respond(request)) }()
	}
}

func (a *Adapter) respond(request *pb.TendCertificate) *pb.CertificateTended {
	ctx, cancel := context.WithTimeout(a.term, stepTimeout)
	defer cancel()
	result, err := a.tend(ctx, request)
	if err != nil {
		temporary := errors.Is(err, secretstore.ErrUnavailable) || errors.Is(err, secretstore.ErrConflict)
		result = &pb.CertificateTended{Error: oneLine(err), Invalid: request.Name.GetSecret() != "" && !temporary}
	}
	result.Name, result.AccountReplaced = request.Name, errors.Is(err, errAccountReplaced)
	_, result.Thumbprint = a.accountKey()
	return result
}

// oneLine returns an error, which can contain text of other servers, in a form for tables and messages.
func oneLine(err error) string {
	return fmt.Sprintf("%.500s", string([]rune(text.FirstLine(err.Error()))))
}

func (a *Adapter) tend(ctx context.Context, request *pb.TendCertificate) (*pb.CertificateTended, error) {
	domain := request.Name.GetDomain()
	if request.Name.GetSecret() != "" {
		content, err := a.Certificate(ctx, request.Name)
		return describe(content), err
	}
	if err := a.loadKey(ctx); err != nil {
		return nil, fmt.Errorf("load the key of the ACME account: %w", err)
	}
	stored, err := a.load(ctx, domain)
	if err != nil {
		return nil, err
	}
	var checkFailure error
	switch {
	case request.Step == pb.TendCertificate_LOAD || describe([]byte(stored.PEM)).Certificate != request.Replaces:
	case request.Step == pb.TendCertificate_FETCH_RENEWAL_INFO:
		return a.fetchRenewalInfo(ctx, domain, stored), nil
	default:
		var checked checkResult
		if stored.Order == nil {
			checked = a.check(ctx, domain, request.Confined)
		}
		if checkFailure = checked.failure; !shouldOrder(request.Step, checked, stored.Failure) {
			break
		}
		if err := a.order(ctx, request, stored, checked); err != nil {
			a.Log.Warn().Str("domain", domain).Err(err).Msg("order of a certificate interrupted")
			return nil, err
		}
	}
	result := describe([]byte(stored.PEM))
	result.FormerDirectory, result.Failure = stored.FormerDirectory, stored.Failure.describe()
	if checkFailure != nil && result.Certificate == request.Replaces {
		result.CheckFailure = oneLine(checkFailure)
	}
	return result, nil
}

func shouldOrder(step pb.TendCertificate_Step, checked checkResult, last *failure) bool {
	if step == pb.TendCertificate_ORDER_IF_CORRECTED {
		return last.isCorrected(checked)
	}
	return checked.failure == nil || step == pb.TendCertificate_ORDER_UNCHECKED
}

// describe returns the public facts of a certificate with its key; none if it is missing or invalid.
func describe(pem []byte) *pb.CertificateTended {
	pair, err := tls.X509KeyPair(pem, pem)
	if err != nil {
		return &pb.CertificateTended{}
	}
	return &pb.CertificateTended{
		Certificate: pb.CertificateDigest(pair.Certificate[0]), NotBefore: timestamppb.New(pair.Leaf.NotBefore), NotAfter: timestamppb.New(pair.Leaf.NotAfter),
	}
}

// Certificate returns the certificate chain of a domain and its key, as PEM.
func (a *Adapter) Certificate(ctx context.Context, name *pb.CertificateName) ([]byte, error) {
	if name.Secret == "" {
		stored, err := a.load(ctx, name.Domain)
		if err != nil {
			return nil, err
		}
		if stored.PEM == "" {
			return nil, errors.New(name.Domain + " has no certificate yet")
		}
		return []byte(stored.PEM), nil
	}
	content, err := a.Store.Get(ctx, name.Secret)
	if err != nil {
		return nil, fmt.Errorf("read the secret %s: %w", name.Secret, err)
	}
	pair, err := tls.X509KeyPair(content, content)
	if err == nil {
		err = checkUsable(pair.Leaf, name.Domain, time.Now())
	}
	if err != nil {
		return nil, fmt.Errorf("the secret %s: %w", name.Secret, err)
	}
	return content, nil
}

// checkUsable returns why clients would refuse a team's own certificate, whichever authorities they trust. The scheduler
// reports the expiry, because that also ends the certificate which the balancers have kept.
func checkUsable(leaf *x509.Certificate, domain string, now time.Time) error {
	if now.Before(leaf.NotBefore) {
		return fmt.Errorf("the certificate is not valid before %s", leaf.NotBefore.UTC().Format("2006-01-02 15:04:05 UTC"))
	}
	isLimited := len(leaf.ExtKeyUsage)+len(leaf.UnknownExtKeyUsage) > 0 && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny)
	if isLimited && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageServerAuth) {
		return errors.New("the certificate is not for servers: its extended key usage lacks serverAuth")
	}
	return leaf.VerifyHostname(domain)
}
