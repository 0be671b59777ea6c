package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/version"
)

// Service is the REST API of a framework such as Marathon.
type Service struct {
	// Flag is the name of the flag with its address: "marathon".
	Flag string
	// Address is host:port or http://[user:password@]host:port. If it is empty, the service is found among the frameworks
	// of the Cluster. Default is its address if there is no cluster.
	Address, Default string
	flag             *string // value of the flag, which is used if Address is empty
	Cluster          *Cluster
	Credential       CredentialFlag
	// Client sends the requests; nil: http.DefaultClient.
	Client *http.Client
	// Sign is a path that exists in every service of this type. Marathon and Chronos have the same default port, and
	// each would only report that a path of the other doesn't exist.
	Sign string
	// reported receives the version in a response, if it is not nil.
	reported *string
	// forwarded means that Client leads to the master. untrusted means that a framework on another host claims the Address.
	forwarded, untrusted bool
}

// DefineAddress defines the flag for the address. It is for commands whose --credential belongs to the cluster; the
// credential for the service is in a variable.
func (s Service) DefineAddress(set *flags.Set) Service {
	// The variable isn't used as the flag's default, which --help would show, since it may contain a password.
	s.flag = set.Text(s.Flag, "", fmt.Sprintf("%s address: host:port or http://[user:password@]host:port (default: %s, or the cluster's %[1]s)", s.kind(), s.variable("URL")))
	s.Credential = CredentialIn(s.variable("CREDENTIAL"))
	return s
}

// Define defines all flags for connecting to the service.
func (s Service) Define(set *flags.Set) Service {
	s = s.DefineAddress(set)
	s.Credential, s.Cluster = DefineCredentialFlag(set, s.variable("CREDENTIAL")), DefineCluster(set)
	return s
}

// variable returns the name of an environment variable for the service.
func (s Service) variable(what string) string { return strings.ToUpper(s.Flag) + "_" + what }

// Configured returns the service with the address that the user has set.
func (s Service) Configured() Service {
	if s.Address == "" && s.flag != nil {
		s.Address = *s.flag
		if s.Address == "" && !s.Cluster.IsNamed() {
			s.Address = os.Getenv(s.variable("URL"))
		}
	}
	return s
}

// ServiceError is an error response with its body.
type ServiceError struct {
	StatusCode int
	Status     string
	Body       []byte
}

func (e *ServiceError) Error() string { return "service returned " + e.Status }

// URL returns the URL of a path.
func (s Service) URL(path string) string {
	address := strings.TrimSuffix(cmp.Or(s.Address, s.Default), "/")
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	return address + path
}

// Name returns the address without a password.
func (s Service) Name() string {
	s = s.Configured()
	if s.Address == "" {
		s.Address = s.Cluster.located(s.Flag)
	}
	address, err := url.Parse(s.URL(""))
	if err != nil {
		return "the --" + s.Flag
	}
	return address.Redacted()
}

// Send sends JSON and returns the response, or a *ServiceError for an error response. If a failover interrupts a command
// that has already used the service, it waits for the next leader.
func (s Service) Send(ctx context.Context, method, path string, body any) ([]byte, error) {
	if s = s.Configured(); s.Address != "" && s.flag != nil {
		target.Select(s.Flag, Printable(s.Name()))
	}
	if err := s.checkFields(ctx, body); err != nil {
		return nil, err
	}
	if s.Address != "" || s.Cluster == nil {
		return s.send(ctx, method, path, body)
	}
	var failover time.Time
	for {
		answer, err := s.send(ctx, method, path, body)
		if err == nil {
			s.Cluster.used.Store(s.Flag, true)
			return answer, nil
		}
		_, used := s.Cluster.used.Load(s.Flag)
		if !canRepeat(err, method == http.MethodGet) {
			return nil, err
		}
		s.Cluster.forget(s.Flag) // Another master may lead.
		if !used {
			return nil, err
		}
		if failover.IsZero() {
			failover = time.Now()
		}
		if time.Since(failover) > FailoverTime || !sleep.For(ctx, ToolTimeout/50) {
			return nil, withStatus(StatusUnreachable, err)
		}
	}
}

// connectionError means that the service didn't respond.
type connectionError struct {
	error
	sent bool // The service may have received the request.
}

func (e connectionError) Unwrap() error { return e.error }

// canRepeat reports whether a request that failed because of a failover can be sent again: it only reads, or the service
// hasn't received it.
func canRepeat(err error, reads bool) bool {
	if status := rest.StatusOf(err); status != 0 {
		return reads && status >= http.StatusBadGateway || rest.CodeOf(err) == calls.CodeNoLeader
	}
	if failed, is := errors.AsType[connectionError](err); is {
		return reads || !failed.sent
	}
	status := StatusOf(ForScripts(err)) // of the search in the cluster
	return status == StatusUnreachable || status == StatusNotFound
}

func (s Service) send(ctx context.Context, method, path string, body any) ([]byte, error) {
	s, err := s.locate(ctx)
	if err != nil {
		return nil, err
	}
	api := rest.Client{URL: s.URL("")}
	if _, err := url.Parse(s.URL(path)); err != nil {
		return nil, UsageError{Err: fmt.Errorf("flag --%s: %w", s.Flag, errors.Unwrap(err))}
	}
	if api.HTTP, err = s.client(s.URL(path)); err != nil {
		return nil, err
	}
	api.Header = http.Header{version.Header: {version.Reported()}}
	request, watch := withTimeout(ctx, nil)
	defer watch.end()
	response, err := api.Open(request, method, path, body)
	if refused := rest.Refusal(err); refused != nil {
		return nil, cmp.Or(s.checkVersion(method, refused.Header), s.explainRefusal(ctx, refused))
	}
	if err != nil && ctx.Err() != nil {
		return nil, context.Cause(ctx) // The user has interrupted the command.
	}
	if _, sent := err.(*url.Error); err != nil && !sent { // The body can't be encoded.
		return nil, err
	}
	if err != nil {
		dial, isDial := errors.AsType[*net.OpError](err)
		if watch.timedOut() {
			err = fmt.Errorf("%s: %w", s.Name(), errSilence)
		}
		advice := fmt.Sprintf("set --%s to the address of %s", s.Flag, s.kind())
		if s.Address == "" && s.Cluster != nil {
			advice = "no cluster is selected: run `troupe host add`, or " + advice
		}
		return nil, connectionError{fmt.Errorf("%w; %s", err, advice), !isDial || dial.Op != "dial"}
	}
	watch.body = response.Body
	defer response.Body.Close()
	if err := s.checkVersion(method, response.Header); err != nil {
		return nil, err
	}
	answer, err := io.ReadAll(watch)
	if err != nil {
		return nil, connectionError{err, true}
	}
	return answer, nil
}

// checkVersion notes the version in a response. It refuses to read from an unsupported version of Troupe, so that no change is derived from
// its answers. The original frameworks report no version.
func (s Service) checkVersion(method string, header http.Header) error {
	reported := header.Get(version.Header)
	if s.reported != nil {
		*s.reported = reported
	}
	if method != http.MethodGet || reported == "" || version.Level(reported) >= version.Floor {
		return nil
	}
	return Refused(fmt.Errorf("%s at %s has the version %s; upgrade the cluster to 0.4.0 first, with the command of that version",
		s.kind(), s.Name(), Printable(reported)))
}

// explainRefusal returns a *ServiceError, unless another kind of service has responded.
func (s Service) explainRefusal(ctx context.Context, refused *rest.Error) error {
	status := refused.Status
	switch refused.StatusCode {
	case http.StatusUnauthorized, http.StatusForbidden:
		status += HostCredentialHint()
	case http.StatusNotFound:
		if sign := s.Sign; sign != "" {
			s.Sign = ""
			if _, err := s.send(ctx, http.MethodGet, sign, nil); rest.StatusOf(err) == http.StatusNotFound {
				return connectionError{fmt.Errorf("no %s at %s; set --%s to its address", s.kind(), s.Name(), s.Flag), false}
			}
		}
	}
	return refusal{&ServiceError{refused.StatusCode, status, refused.Body}, refused}
}

// client returns the client for a URL of the service. It sends a credential that the user has given for the service or for
// the cluster, and a default only if there is neither.
func (s Service) client(address string) (*http.Client, error) {
	own, err := s.Credential.Read()
	if err != nil {
		return nil, UsageError{Err: err}
	}
	ownFlag := s.Credential.set != nil && s.Credential.set.Changed("credential")
	if own == nil && ownFlag {
		_, err := needsDefault(s.Credential.set)
		return nil, err
	}
	switch {
	case s.forwarded && !ownFlag && s.Cluster.hasGivenCredential(): // The master may not know the service's credential.
		return s.Client, nil
	case s.Client != nil || own != nil && !s.untrusted:
		return WithCredential(cmp.Or(s.Client, http.DefaultClient), own), nil
	}
	client, file := hostAccess(s.Cluster.hostCluster(), address)
	if client == nil {
		return http.DefaultClient, nil
	}
	if own == nil {
		own, err = s.Cluster.credentialOr(file)
	}
	return WithCredential(client, own), err
}

// kind returns the name of the service for messages.
func (s Service) kind() string { return strings.ToUpper(s.Flag[:1]) + s.Flag[1:] }
