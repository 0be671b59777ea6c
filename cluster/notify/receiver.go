package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/mail"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/trouble"
)

const (
	maxURLLength     = 4000
	maxRecipients    = 20
	maxAddressLength = 254
)

var receiverName = pattern.Of(`^[a-z0-9]([a-z0-9_-]{0,61}[a-z0-9])?$`)

var defaultPorts = map[string]string{"http": "80", "https": "443", "smtp": "25", "smtps": "465"}

func hostPort(address *url.URL) string {
	return net.JoinHostPort(address.Hostname(), cmp.Or(address.Port(), defaultPorts[address.Scheme]))
}

// Prepare validates a new receiver with its URL, and sets its host and its defaults. Errors don't contain the URL.
func (s *Sender) Prepare(ctx context.Context, receiver *alerts.Receiver, rawURL string) error {
	if !receiverName().MatchString(receiver.Name) {
		return fmt.Errorf("invalid name %.70q: expected up to 63 lowercase letters, digits, '-' and '_'", receiver.Name)
	}
	if !slices.Contains([]string{alerts.Webhook, alerts.Slack, alerts.Email, alerts.Heartbeat}, receiver.Type) {
		return fmt.Errorf("invalid type %.70q: expected webhook, slack, email or heartbeat", receiver.Type)
	}
	address, err := parseURL(receiver.Type, rawURL)
	if err != nil {
		return err
	}
	if err := cmp.Or(prepareFilters(receiver), prepareAddresses(receiver, address)); err != nil {
		return err
	}
	if receiver.Host = address.Host; receiver.Confined {
		if err := s.Policy().CheckHost(ctx, hostPort(address)); err != nil {
			return errors.New(describeError(err))
		}
	}
	return nil
}

func parseURL(receiverType, rawURL string) (*url.URL, error) {
	schemes, form := []string{"https", "http"}, "https://HOST/PATH"
	if receiverType == alerts.Email {
		schemes, form = []string{"smtps", "smtp"}, "smtps://[USER@]HOST[:PORT] or smtp://[USER@]HOST[:PORT], with special characters percent-encoded"
	}
	address, err := url.Parse(rawURL)
	if err != nil || len(rawURL) > maxURLLength || !slices.Contains(schemes, address.Scheme) || address.Hostname() == "" || len(address.Host) > maxAddressLength ||
		strings.ContainsAny(rawURL, " \t") || receiverType == alerts.Email && (strings.Trim(address.Path, "/") != "" || address.RawQuery+address.Fragment != "") {
		return nil, errors.New("invalid URL: expected " + form)
	}
	if port, err := strconv.ParseUint(cmp.Or(address.Port(), "1"), 10, 16); err != nil || port == 0 {
		return nil, errors.New("invalid URL: expected a port from 1 to 65535")
	}
	return address, nil
}

func prepareFilters(receiver *alerts.Receiver) error {
	if receiver.Type == alerts.Heartbeat {
		if receiver.Severity != 0 || len(receiver.Events) > 0 {
			return errors.New("a heartbeat has no severity and no events")
		}
		return nil
	}
	if receiver.Severity = cmp.Or(receiver.Severity, trouble.Severity_WARNING); receiver.Severity != trouble.Severity_WARNING && receiver.Severity != trouble.Severity_CRITICAL {
		return errors.New("invalid severity: expected warning or critical")
	}
	for _, kind := range receiver.Events {
		if kind != alerts.Deployments && kind != alerts.Jobs {
			return fmt.Errorf("invalid kind of events %.70q: expected deployments or jobs", kind)
		}
	}
	slices.Sort(receiver.Events)
	receiver.Events = slices.Compact(receiver.Events)
	return nil
}

func prepareAddresses(receiver *alerts.Receiver, server *url.URL) error {
	if receiver.Type != alerts.Email {
		if len(receiver.Email) > 0 || receiver.From != "" {
			return errors.New("only receivers of the type email have email addresses")
		}
		return nil
	}
	if len(receiver.Email) == 0 || len(receiver.Email) > maxRecipients {
		return fmt.Errorf("expected 1 to %d email addresses", maxRecipients)
	}
	if user := server.User.Username(); receiver.From == "" && strings.Contains(user, "@") {
		receiver.From = user // Many providers accept no other sender.
	}
	receiver.From = cmp.Or(receiver.From, receiver.Email[0])
	for _, one := range append(slices.Clone(receiver.Email), receiver.From) {
		if _, err := mail.ParseAddress(one); err != nil || len(one) > maxAddressLength || one != plain(one) {
			return fmt.Errorf("invalid email address %.70q: expected one such as oncall@example.com", one)
		}
	}
	return nil
}
