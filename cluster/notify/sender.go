package notify

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/egress"
)

// Sender is the adapter of a master's alerter. It lists the problems, and delivers messages.
type Sender struct {
	// Cluster is the cluster's name; optional.
	Cluster string
	// Page returns the URL of the web UI's page with the problems.
	Page func() string
	// Find returns nil if the problems are unknown.
	Find func(context.Context, *alerts.FindProblems) *alerts.ProblemsFound
	// Secret returns the value of a secret.
	Secret func(ctx context.Context, name string) ([]byte, error)
	// Policy returns the current policy for the URLs of limited users.
	Policy func() egress.Policy
	Log    zerolog.Logger

	// finding is set during a search for problems. The search writes nextFind before it clears finding.
	finding  atomic.Bool
	nextFind time.Time
	tls      *tls.Config // nil: the host's certificate authorities
}

const (
	// sendTimeout is shorter than the time for which `troupe alert test` waits.
	sendTimeout = 20 * time.Second
	// findPause, multiplied by the time that a list took, is the pause before the next one.
	findPause    = 10
	maxFindPause = 15 * time.Second
	// recipientWait is how long an address that is rejected temporarily delays the message for the others.
	recipientWait = 25 * time.Second
	// maxErrorLength limits the errors that the registry stores.
	maxErrorLength = 300
)

// Receive implements actors.Adapter.
func (s *Sender) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *alerts.FindProblems:
		if !s.finding.Load() && !time.Now().Before(s.nextFind) {
			s.finding.Store(true)
			go s.find(messenger, from, msg)
		}
	case *alerts.SendMessage: // The alerter sends one message at a time to each receiver.
		go func() {
			sent := &alerts.MessageSent{Id: msg.Id, Receiver: msg.Receiver.GetName()}
			err := s.guard(func() error { return s.Send(context.Background(), msg) })
			if partial, is := errors.AsType[partialError](err); is {
				sent.Rejected = partial.Error()
			} else if err != nil {
				sent.Error = err.Error()
			}
			messenger.Send(from, sent)
		}()
	}
}

func (s *Sender) find(messenger actors.Messenger, from actors.PID, request *alerts.FindProblems) {
	ctx, cancel := context.WithTimeout(context.Background(), sendTimeout)
	defer cancel()
	began := time.Now()
	s.guard(func() error {
		if found := s.Find(ctx, request); found != nil {
			messenger.Send(from, found)
		}
		return nil
	})
	s.nextFind = time.Now().Add(min(findPause*time.Since(began), maxFindPause))
	s.finding.Store(false)
}

// guard converts a panic to an error. The runtime only does this for Receive, not for the goroutines that it starts.
func (s *Sender) guard(work func() error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			s.Log.Error().Str("panic", fmt.Sprint(cause)).Bytes("stack", debug.Stack()).Msg("the sender of notifications panicked")
			err = errors.New("internal error; see the log of the leading master")
		}
	}()
	return work()
}

// Send delivers a message. Its error is one line without the receiver's URL.
func (s *Sender) Send(ctx context.Context, message *alerts.SendMessage) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	err := s.send(ctx, message)
	if _, is := errors.AsType[partialError](err); is {
		return partialError(describeError(err))
	} else if err != nil {
		return errors.New(describeError(err))
	}
	return nil
}

func (s *Sender) send(ctx context.Context, message *alerts.SendMessage) error {
	receiver := message.Receiver
	secret, err := s.Secret(ctx, receiver.Secret)
	if err != nil {
		return err
	}
	address, err := url.Parse(string(secret))
	if err != nil {
		return errors.New("the stored URL is invalid")
	}
	switch receiver.Type {
	case alerts.Email:
		subject, body := s.text(message, maxMailLength)
		m := s.mailer(receiver, address)
		m.awaitsAll = !message.Test && (receiver.FailingSince == 0 || time.Since(time.Unix(receiver.FailingSince, 0)) < recipientWait)
		return m.send(ctx, receiver.Email, subject, body)
	case alerts.Slack:
		return s.request(ctx, receiver, http.MethodPost, address, s.chatBody(message))
	case alerts.Webhook:
		return s.request(ctx, receiver, http.MethodPost, address, s.webhookBody(message, time.Now()))
	}
	return s.request(ctx, receiver, http.MethodGet, address, nil)
}

func (s *Sender) tlsConfig() *tls.Config {
	if s.tls != nil {
		return s.tls.Clone()
	}
	return &tls.Config{MinVersion: tls.VersionTLS12}
}

func (s *Sender) mailer(receiver *alerts.Receiver, address *url.URL) mailer {
	m := mailer{Mail: Mail{Server: hostPort(address), From: receiver.From, User: address.User.Username(), TLS: address.Scheme == "smtps"}, tls: s.tlsConfig()}
	m.Password, _ = address.User.Password()
	m.requireSTARTTLS = m.User != "" && address.Hostname() != "localhost" && !net.ParseIP(address.Hostname()).IsLoopback()
	if receiver.Confined {
		policy := s.Policy()
		m.dialer.ControlContext = func(ctx context.Context, _, address string, _ syscall.RawConn) error {
			to, err := netip.ParseAddrPort(address)
			if err != nil {
				return err
			}
			return policy.Check(ctx, to)
		}
	}
	return m
}

// request doesn't follow redirects: most of them turn a POST into a GET, whose success delivers nothing. Errors don't
// contain the response's body, which a limited user must not be able to read from internal servers.
func (s *Sender) request(ctx context.Context, receiver *alerts.Receiver, method string, address *url.URL, body []byte) error {
	request, err := http.NewRequestWithContext(ctx, method, address.String(), bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("User-Agent", "troupe-master")
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: s.tlsConfig(), DisableKeepAlives: true}
	client := http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	if receiver.Confined {
		client.Transport = s.Policy().Transport(transport)
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, 1<<16)) // The status decides.
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s returned %d %s", address.Host, response.StatusCode, http.StatusText(response.StatusCode))
	}
	return nil
}

// describeError returns one line without the URL, which is a secret.
func describeError(err error) string {
	if withURL, is := errors.AsType[*url.Error](err); is {
		err = withURL.Err
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, net.ErrClosed) {
		return "no response within " + sendTimeout.String()
	}
	text := strings.ReplaceAll(err.Error(), egress.ErrForbidden.Error(), "only allowed for admins of /")
	return shorten(plain(text), maxErrorLength)
}
