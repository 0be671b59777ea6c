package notify

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"

	"github.com/wneessen/go-mail"
)

// Mail contains the settings for email.
type Mail struct {
	// Server is host:port.
	Server string
	From   string
	// User and Password authenticate to the server; optional.
	User, Password string
	// TLS uses an encrypted connection and verifies the server's certificate. Otherwise the connection is encrypted if
	// the server supports it, without verification, as is usual between mail servers.
	TLS bool
}

// mailer sends emails through one server.
type mailer struct {
	Mail
	dialer net.Dialer
	tls    *tls.Config
	// requireSTARTTLS requires encryption and a valid certificate from a server without Mail.TLS.
	requireSTARTTLS bool
}

// send sends one email to all recipients. The library encodes the subject, so it can't add headers.
func (m mailer) send(ctx context.Context, to []string, subject, body string) error {
	host, _, err := net.SplitHostPort(m.Server)
	if err != nil {
		return err
	}
	connection, err := m.dialer.DialContext(ctx, "tcp", m.Server)
	if err != nil {
		return err
	}
	defer connection.Close()
	defer context.AfterFunc(ctx, func() { connection.Close() })()
	hello := helloName(connection)
	message, err := m.compose(hello, to, subject, body)
	if err != nil {
		return err
	}
	config, policy, secured := m.tls.Clone(), mail.TLSMandatory, connection
	config.ServerName = host
	if m.TLS {
		secured, policy = tls.Client(connection, config), mail.NoTLS
	} else if !m.requireSTARTTLS { // An attacker who can impersonate the server could also disable encryption.
		config.InsecureSkipVerify, policy = true, mail.TLSOpportunistic
	}
	options := []mail.Option{
		mail.WithDialContextFunc(func(context.Context, string, string) (net.Conn, error) { return secured, nil }),
		mail.WithTLSConfig(config), mail.WithTLSPolicy(policy), mail.WithHELO(hello), mail.WithTimeout(patience), mail.WithoutNoop(), mail.WithoutRset(),
	}
	if m.User != "" { // The policy above has decided whether the password needs encryption.
		options = append(options, mail.WithUsername(m.User), mail.WithPassword(m.Password),
			mail.WithOpportunisticSMTPAuth(mail.SMTPAuthPlainNoEnc, mail.SMTPAuthLoginNoEnc))
	}
	client, err := mail.NewClient(host, options...)
	if err != nil {
		return err
	}
	if err := client.DialAndSendWithContext(ctx, message); !message.IsDelivered() { // A failed QUIT must not cause a second email.
		return err
	}
	return nil
}

func (m mailer) compose(host string, to []string, subject, body string) (*mail.Msg, error) {
	message, from := mail.NewMsg(mail.WithNoDefaultUserAgent()), m.From
	if !strings.Contains(from, "@") {
		from += "@" + host
	}
	if err := message.From(from); err != nil {
		return nil, fmt.Errorf("invalid sender: %w", err)
	}
	if err := message.To(to...); err != nil {
		return nil, fmt.Errorf("invalid recipient: %w", err)
	}
	message.Subject(subject)
	message.SetGenHeader("Auto-Submitted", "auto-generated") // No out-of-office replies (RFC 3834).
	message.SetBodyString(mail.TypeTextPlain, body)
	return message, nil
}

// helloName returns the name for the HELO command (RFC 5321): the full name of this host, or else its address.
func helloName(connection net.Conn) string {
	if name, err := os.Hostname(); err == nil && strings.Contains(name, ".") {
		return name
	}
	address, err := netip.ParseAddrPort(connection.LocalAddr().String())
	switch {
	case err != nil:
		return "localhost"
	case address.Addr().Unmap().Is4():
		return "[" + address.Addr().Unmap().String() + "]"
	}
	return "[IPv6:" + address.Addr().WithZone("").String() + "]"
}
