package certificates

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/mholt/acmez/v3/acme"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// order obtains a certificate, or continues to do so, and stores the outcome in the record. A refusal by the ACME server
// is an outcome. After an error or a temporary failure, the next call continues with the same order.
func (a *Adapter) order(ctx context.Context, request *pb.TendCertificate, stored *record, checked checkResult) error {
	o := &issuance{Adapter: a, client: a.client(), domain: request.Name.GetDomain(), stored: stored, pending: stored.Order}
	if o.pending == nil {
		o.pending = &pendingOrder{Unchecked: checked.failure != nil, Unanswered: checked.unanswered}
	}
	issued, err := call(ctx, func(ctx context.Context) (_ string, err error) {
		if o.account, err = a.findAccount(ctx, o.client, request.Thumbprint); err != nil {
			return "", err
		}
		return o.obtain(ctx)
	})
	switch reason := outcome(err); {
	case err == nil:
		stored.PEM, stored.FormerDirectory, stored.Order, stored.Failure = issued, "", nil, nil
		a.Log.Info().Str("domain", o.domain).Time("expires", describe([]byte(issued)).NotAfter.AsTime()).Msg("certificate issued")
	case reason != nil:
		if stored.Failure = stored.Failure.next(reason, o.pending, request.Step == pb.TendCertificate_ORDER_IF_CORRECTED); !stored.Failure.Temporary {
			stored.Order = nil
		}
		a.Log.Warn().Str("domain", o.domain).Str("reason", stored.Failure.Reason).Msg("order of a certificate failed")
	default:
		return err
	}
	defer func() { go a.sweep() }()
	return a.save(ctx, o.domain, stored)
}

// refusedError is the reason why an order can't be completed any more.
type refusedError struct{ error }

// outcome returns the reason if the ACME server has refused or postponed an order; nil if it hasn't decided.
func outcome(err error) error {
	if refused, is := errors.AsType[refusedError](err); is {
		return refused
	}
	if temporary, is := errors.AsType[*temporaryError](err); is {
		return temporary
	}
	switch problem, is := errors.AsType[acme.Problem](err); {
	case !is || problem.Type == acme.ProblemTypeBadNonce:
		return nil
	case problem.Type == acme.ProblemTypeAccountDoesNotExist, problem.Type == acme.ProblemTypeUnauthorized && strings.Contains(problem.Detail, "deactivated"):
		return &temporaryError{reason: problem.Error()} // The next order replaces the account.
	default:
		return refusedError{problem}
	}
}

// issuance is an attempt to obtain the certificate of a domain.
type issuance struct {
	*Adapter
	client  *acme.Client
	account acme.Account
	domain  string
	stored  *record
	// pending is the order. It has no URL until the ACME server has created it.
	pending *pendingOrder
}

// obtain returns a new certificate chain with its key.
func (o *issuance) obtain(ctx context.Context) (string, error) {
	order, err := o.open(ctx)
	if err != nil {
		return "", err
	}
	if order.Status == acme.StatusPending {
		for _, url := range order.Authorizations {
			if err := o.authorize(ctx, url); err != nil {
				return "", err
			}
		}
	}
	if order.Status == acme.StatusPending || order.Status == acme.StatusReady {
		order, err = o.finalize(ctx, order)
	}
	switch {
	case order.Status == acme.StatusInvalid && order.Error != nil:
		return "", refusedError{*order.Error}
	case order.Status == acme.StatusInvalid:
		return "", refusedError{errors.New("the ACME server has marked it as invalid")}
	case err != nil:
		return "", err
	case order.Status != acme.StatusValid:
		return "", fmt.Errorf("the order has the status '%s'", order.Status)
	}
	chains, err := o.client.GetCertificateChain(ctx, o.account, order.Certificate)
	if err != nil {
		return "", err
	}
	content := strings.TrimSpace(string(chains[0].ChainPEM)) + "\n" + o.pending.Key
	pair, err := tls.X509KeyPair([]byte(content), []byte(content))
	if err == nil {
		err = pair.Leaf.VerifyHostname(o.domain)
	}
	if err != nil {
		return "", refusedError{fmt.Errorf("the ACME server has sent an unusable certificate: %w", err)}
	}
	return content, nil
}

// open returns the interrupted order of the record, or a new one. The key is stored before a certificate can be issued
// for it, so none is lost in a failover.
func (o *issuance) open(ctx context.Context) (acme.Order, error) {
	if o.pending.URL != "" {
		order, err := o.client.GetOrder(ctx, o.account, acme.Order{Location: o.pending.URL})
		if _, isGone := outcome(err).(refusedError); !isGone { // Otherwise, it has expired or belongs to a former account.
			return order, err
		}
	}
	key, err := newKey()
	if err != nil {
		return acme.Order{}, err
	}
	order, err := o.create(ctx)
	if err != nil {
		return order, err
	}
	o.pending.URL, o.pending.Key = order.Location, string(key)
	o.stored.Order = o.pending
	return order, o.save(ctx, o.domain, o.stored)
}

// create places an order. It names the certificate to replace, which exempts the order from some rate limits. Servers
// refuse that with various errors, for example for the certificate of a former account, so it then tries without.
func (o *issuance) create(ctx context.Context) (acme.Order, error) {
	order := acme.Order{Identifiers: []acme.Identifier{{Type: "dns", Value: o.domain}}}
	directory, err := o.client.GetDirectory(ctx)
	if err != nil {
		return order, err
	}
	if leaf := o.stored.leaf(); leaf != nil && directory.RenewalInfo != "" {
		replacement := order
		replacement.Replaces, _ = acme.ARIUniqueIdentifier(leaf) // It is optional.
		replacement, err := call(ctx, func(ctx context.Context) (acme.Order, error) { return o.client.NewOrder(ctx, o.account, replacement) })
		if !mayConcernReplacement(err) {
			return replacement, err
		}
	}
	return o.client.NewOrder(ctx, o.account, order)
}

func mayConcernReplacement(err error) bool {
	switch reason := outcome(err).(type) {
	case refusedError:
		return problemOf(err) != acme.ProblemTypeRateLimited
	case *temporaryError:
		return reason.status == http.StatusInternalServerError && reason.retryAfter.IsZero()
	}
	return false
}

// authorize lets the ACME server request its challenge from the balancers.
func (o *issuance) authorize(ctx context.Context, url string) error {
	authorization, err := o.client.GetAuthorization(ctx, o.account, url)
	if err != nil || authorization.Status == acme.StatusValid {
		return err
	}
	at := slices.IndexFunc(authorization.Challenges, func(c acme.Challenge) bool { return c.Type == acme.ChallengeTypeHTTP01 })
	if at < 0 {
		return refusedError{errors.New("the ACME server offers no HTTP-01 challenge")}
	}
	if challenge := authorization.Challenges[at]; challenge.Status == acme.StatusPending {
		if _, err := o.client.InitiateChallenge(ctx, o.account, challenge); err != nil {
			return err
		}
	}
	if authorization, err = o.client.PollAuthorization(ctx, o.account, authorization); err == nil || authorization.Status == acme.StatusPending {
		return err
	}
	if problem, _ := errors.AsType[acme.Problem](err); problem.Detail != "" {
		err = errors.New(problem.Detail)
	}
	return refusedError{err}
}

// finalize requests the certificate of an authorized order, and waits until it has been issued.
func (o *issuance) finalize(ctx context.Context, order acme.Order) (acme.Order, error) {
	key, err := parseKey([]byte(o.pending.Key))
	if err != nil {
		return order, err
	}
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{o.domain}}, key)
	if err != nil {
		return order, err
	}
	return o.client.FinalizeOrder(ctx, o.account, order, request)
}
