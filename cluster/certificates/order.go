package certificates

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/acme"
)

// order obtains a certificate, or continues to do so, and stores the outcome in the record. A refusal by the ACME server
// is an outcome. After an error, the next call continues with the same order.
func (a *Adapter) order(ctx context.Context, domain string, stored *record, unchecked bool) error {
	if stored.Order != nil {
		unchecked = stored.Order.Unchecked
	}
	issued, err := a.obtain(ctx, domain, stored, unchecked)
	switch reason := refusal(err); {
	case err == nil:
		stored.PEM, stored.Order, stored.Failure = issued, nil, nil
		a.Log.Info().Str("domain", domain).Time("expires", describe([]byte(issued)).NotAfter.AsTime()).Msg("certificate issued")
	case reason != nil:
		stored.Order, stored.Failure = nil, &failure{Time: time.Now(), Reason: oneLine(reason), Unchecked: unchecked}
		a.Log.Warn().Str("domain", domain).Str("reason", stored.Failure.Reason).Msg("order of a certificate failed")
	default:
		return err
	}
	defer func() { go a.sweep() }()
	return a.save(ctx, domain, stored)
}

var errUnusable = errors.New("unusable response of the ACME server")

// refusal returns the reason if the ACME server has decided against an order; nil for errors that may be temporary.
func refusal(err error) error {
	if failed, is := errors.AsType[*acme.AuthorizationError](err); is && len(failed.Errors) > 0 {
		err = failed.Errors[0]
		if problem, is := errors.AsType[*acme.Error](err); is {
			return errors.New(problem.Detail)
		}
		return err
	} else if is {
		return err
	}
	if problem, is := errors.AsType[*acme.Error](err); is && problem.StatusCode < http.StatusInternalServerError && !strings.HasSuffix(problem.ProblemType, ":badNonce") {
		return err
	}
	if _, is := errors.AsType[*acme.OrderError](err); is || errors.Is(err, errUnusable) {
		return err
	}
	return nil
}

// retryBackoff repeats a request a few times. The scheduler decides about longer pauses, such as after a rate limit.
func retryBackoff(attempt int, _ *http.Request, response *http.Response) time.Duration {
	if attempt > 5 || response.StatusCode == http.StatusTooManyRequests {
		return -1
	}
	return time.Duration(attempt) * 100 * time.Millisecond
}

// register accepts the terms of service. For an existing account, it only finds it.
func (a *Adapter) register(ctx context.Context) error {
	a.registering.Lock()
	defer a.registering.Unlock()
	if a.registered {
		return nil
	}
	if _, err := a.account.Register(ctx, &acme.Account{}, acme.AcceptTOS); err != nil && !errors.Is(err, acme.ErrAccountAlreadyExists) {
		return fmt.Errorf("register at %s: %w", a.Directory, err)
	}
	a.registered = true
	return nil
}

// obtain returns a new certificate chain with its key.
func (a *Adapter) obtain(ctx context.Context, domain string, stored *record, unchecked bool) (string, error) {
	if err := a.register(ctx); err != nil {
		return "", err
	}
	order, err := a.openOrder(ctx, domain, stored, unchecked)
	if err != nil {
		return "", err
	}
	if order.Status == acme.StatusPending {
		for _, url := range order.AuthzURLs {
			if err := a.authorize(ctx, url); err != nil {
				return "", err
			}
		}
	}
	chain, err := a.finalize(ctx, domain, stored.Order)
	if err != nil {
		return "", err
	}
	var content []byte
	for _, der := range chain {
		content = append(content, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	content = append(content, stored.Order.Key...)
	pair, err := tls.X509KeyPair(content, content)
	if err == nil {
		err = pair.Leaf.VerifyHostname(domain)
	}
	if err != nil {
		return "", fmt.Errorf("%w: %w", errUnusable, err)
	}
	return string(content), nil
}

// openOrder returns the interrupted order of a record, or a new one. The key is stored before a certificate can be issued
// for it, so none is lost in a failover.
func (a *Adapter) openOrder(ctx context.Context, domain string, stored *record, unchecked bool) (*acme.Order, error) {
	if stored.Order != nil {
		order, err := a.account.GetOrder(ctx, stored.Order.URL)
		if refusal(err) == nil { // Otherwise, it has expired.
			return order, err
		}
	}
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	order, err := a.account.AuthorizeOrder(ctx, acme.DomainIDs(domain))
	if err != nil {
		return nil, err
	}
	stored.Order = &pendingOrder{URL: order.URI, Key: string(key), Unchecked: unchecked}
	return order, a.save(ctx, domain, stored)
}

// authorize lets the ACME server request its challenge from the balancers.
func (a *Adapter) authorize(ctx context.Context, url string) error {
	authorization, err := a.account.GetAuthorization(ctx, url)
	if err != nil || authorization.Status == acme.StatusValid {
		return err
	}
	at := slices.IndexFunc(authorization.Challenges, func(c *acme.Challenge) bool { return c.Type == "http-01" })
	if at < 0 {
		return fmt.Errorf("%w: it offers no HTTP-01 challenge", errUnusable)
	}
	if challenge := authorization.Challenges[at]; challenge.Status == acme.StatusPending {
		if _, err := a.account.Accept(ctx, challenge); err != nil {
			return err
		}
	}
	_, err = a.account.WaitAuthorization(ctx, url)
	return err
}

// finalize returns the certificate chain of an authorized order.
func (a *Adapter) finalize(ctx context.Context, domain string, pending *pendingOrder) ([][]byte, error) {
	order, err := a.account.WaitOrder(ctx, pending.URL)
	if err != nil {
		return nil, err
	}
	if order.Status == acme.StatusReady {
		key, err := parseKey([]byte(pending.Key))
		if err != nil {
			return nil, err
		}
		request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{domain}}, key)
		if err != nil {
			return nil, err
		}
		chain, _, failed := a.account.CreateOrderCert(ctx, order.FinalizeURL, request, true)
		if failed == nil {
			return chain, nil
		}
		// The certificate may have been issued: CreateOrderCert also fails if the response doesn't repeat the order's URL.
		if order, err = a.account.WaitOrder(ctx, pending.URL); err != nil {
			return nil, err
		}
		if order.Status != acme.StatusValid {
			return nil, failed
		}
	}
	return a.account.FetchCert(ctx, order.CertURL, true)
}
