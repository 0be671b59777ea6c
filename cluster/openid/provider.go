// Package openid authenticates users at an OpenID Connect provider.
package openid

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/oauth2"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/internal/expiring"
)

// timeout is the timeout for each request to the provider.
const timeout = 15 * time.Second

// Provider is an OpenID Connect provider for which the cluster is a public client, without a secret.
type Provider struct {
	Issuer   string `json:"issuer"`
	ClientID string `json:"client_id"`
	// UserClaim and GroupsClaim are the names of the claims with the principal and the groups.
	UserClaim   string `json:"-"`
	GroupsClaim string `json:"-"`

	mu    sync.Mutex
	found *oidc.Provider // nil until the provider has responded

	begun expiring.Map[string, Login]    // by state
	used  expiring.Map[string, struct{}] // signed parts of ID tokens that were exchanged
}

// Check returns an error if the issuer is not a secure URL.
func (p *Provider) Check() error {
	issuer, err := url.Parse(p.Issuer)
	switch {
	case err != nil || issuer.Host == "":
		return errors.New("expected the URL of an OpenID Connect provider")
	case issuer.Scheme != "https" && !(issuer.Scheme == "http" && net.ParseIP(issuer.Hostname()).IsLoopback()):
		return errors.New("expected https://…: without TLS, anybody on the network could log in as anybody")
	case p.ClientID == "":
		return errors.New("requires --oidc_client_id")
	}
	return nil
}

// Name returns the host of the provider, for display.
func (p *Provider) Name() string {
	issuer, err := url.Parse(p.Issuer)
	if err != nil {
		return p.Issuer
	}
	return issuer.Hostname()
}

// Context returns a context for requests to the provider.
func Context(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, &http.Client{Timeout: timeout})
}

func (p *Provider) discover() (*oidc.Provider, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.found != nil {
		return p.found, nil
	}
	// The provider keeps the context to read new keys later.
	found, err := oidc.NewProvider(Context(context.Background()), p.Issuer)
	if err != nil {
		return nil, fmt.Errorf("the identity provider %s doesn't respond as expected: %w", p.Issuer, err)
	}
	p.found = found
	return found, nil
}

// OAuth returns the client configuration for a login that ends at the redirect URL.
func (p *Provider) OAuth(redirect string) (*oauth2.Config, error) {
	found, err := p.discover()
	if err != nil {
		return nil, err
	}
	endpoint := found.Endpoint()
	endpoint.AuthStyle = oauth2.AuthStyleInParams // public clients have no secret
	config := &oauth2.Config{ClientID: p.ClientID, Endpoint: endpoint, RedirectURL: redirect, Scopes: []string{oidc.ScopeOpenID, "profile", "email"}}
	var supported struct {
		Scopes []string `json:"scopes_supported"`
	}
	// Some providers only return groups for this scope, and others reject it.
	if found.Claims(&supported) == nil && slices.Contains(supported.Scopes, "groups") {
		config.Scopes = append(config.Scopes, "groups")
	}
	return config, nil
}

// Proof is the result of a login at the provider.
type Proof struct {
	IDToken     string `json:"id_token"`
	AccessToken string `json:"access_token"`
	// Nonce is that of the request; empty for the device flow, which has none.
	Nonce string `json:"nonce"`
}

// ProofOf returns the proof in a response of the provider.
func ProofOf(token *oauth2.Token, nonce string) (Proof, error) {
	id, _ := token.Extra("id_token").(string)
	if id == "" {
		return Proof{}, errors.New("the identity provider returned no ID token")
	}
	return Proof{id, token.AccessToken, nonce}, nil
}

// Identify verifies a proof. It returns the user as a principal, and the time until which the proof is valid.
func (p *Provider) Identify(ctx context.Context, proof Proof) (who access.Principal, expires time.Time, err error) {
	found, err := p.discover()
	if err != nil {
		return who, expires, err
	}
	ctx = Context(ctx)
	// The verifier accepts the asymmetric algorithms that the provider lists. HS256 would accept its public key as a secret.
	token, err := found.Verifier(&oidc.Config{ClientID: p.ClientID}).Verify(ctx, proof.IDToken)
	if err != nil {
		stated := jwt.RegisteredClaims{} // not verified
		if _, _, malformed := jwt.NewParser().ParseUnverified(proof.IDToken, &stated); malformed == nil && stated.Issuer != p.Issuer {
			err = fmt.Errorf("issued by a different provider, %q", stated.Issuer)
		}
		return who, expires, fmt.Errorf("invalid ID token: %w", err)
	}
	if token.Nonce != proof.Nonce {
		return who, expires, errors.New("the ID token belongs to another login")
	}
	claims := map[string]any{}
	if err := token.Claims(&claims); err != nil {
		return who, expires, err
	}
	if (claims[p.UserClaim] == nil || claims[p.GroupsClaim] == nil) && proof.AccessToken != "" && found.UserInfoEndpoint() != "" {
		if err := addUserInfo(ctx, found, token, proof.AccessToken, claims); err != nil {
			return who, expires, err
		}
	}
	who, err = p.principal(claims)
	return who, token.Expiry, err
}

// addUserInfo adds the claims that a provider returns separately.
func addUserInfo(ctx context.Context, found *oidc.Provider, token *oidc.IDToken, accessToken string, claims map[string]any) error {
	info, err := found.UserInfo(ctx, oauth2.StaticTokenSource(&oauth2.Token{AccessToken: accessToken}))
	if err != nil {
		return fmt.Errorf("read user info: %w", err)
	}
	if info.Subject != token.Subject {
		return errors.New("the access token belongs to another user")
	}
	more := map[string]any{}
	if err := info.Claims(&more); err != nil {
		return err
	}
	for name, value := range more {
		if _, known := claims[name]; !known {
			claims[name] = value
		}
	}
	return nil
}

func (p *Provider) principal(claims map[string]any) (who access.Principal, err error) {
	who.Name, _ = claims[p.UserClaim].(string)
	switch {
	case who.Name == "":
		return who, fmt.Errorf("the provider returned no claim %q for the user", p.UserClaim)
	case p.UserClaim == "email" && !isVerified(claims["email_verified"]):
		return who, fmt.Errorf("the provider has not verified the email address %s", who.Name)
	case strings.HasPrefix(who.Name, "group:") || strings.ContainsFunc(who.Name, func(c rune) bool { return c == ':' || unicode.IsSpace(c) || !unicode.IsPrint(c) }):
		return who, fmt.Errorf("the user name %q can't be a principal", who.Name)
	}
	groups, isList := claims[p.GroupsClaim].([]any)
	if !isList { // Some providers return a single group as a string.
		groups = []any{claims[p.GroupsClaim]}
	}
	for _, group := range groups {
		if name, is := group.(string); is && name != "" {
			who.Groups = append(who.Groups, name)
		}
	}
	return who, nil
}

// isVerified accepts a missing claim, because not all providers have it.
func isVerified(claim any) bool {
	return claim == nil || claim == true || claim == "true"
}

// New returns a provider with the default claims for empty names.
func New(issuer, clientID, userClaim, groupsClaim string) *Provider {
	return &Provider{
		Issuer: issuer, ClientID: clientID, UserClaim: cmp.Or(userClaim, "email"), GroupsClaim: cmp.Or(groupsClaim, "groups"),
		begun: expiring.Map[string, Login]{Most: mostLogins},
	}
}
