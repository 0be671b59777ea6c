package notify

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/textproto"
	"os"
	"strings"

	"github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"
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

// firstPermanentCode is the lowest SMTP reply code of a permanent failure.
const firstPermanentCode = 500

// mailer sends emails through one server.
type mailer struct {
	Mail
	dialer net.Dialer
	tls    *tls.Config
	// requireSTARTTLS requires encryption and a valid certificate from a server without Mail.TLS.
	requireSTARTTLS bool
	// awaitsAll sends nothing if the server rejects a recipient temporarily, so that a retry can reach all of them.
	awaitsAll bool
}

// partialError means that a message was delivered to some of its recipients. It names the others.
type partialError string

func (e partialError) Error() string { return string(e) }

// send sends one email to all recipients that the server accepts. The library encodes the subject, so it can't add headers.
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
	session, err := client.DialToSMTPClientWithContext(ctx)
	if err != nil {
		return err
	}
	defer client.CloseWithSMTPClient(session) // A failed QUIT must not cause a second email.
	return m.transmit(session, message)
}

// transmit replaces the library's method Send, which sends nothing if the server rejects one recipient.
func (m mailer) transmit(session *smtp.Client, message *mail.Msg) error {
	from, err := message.GetSender(false)
	if err != nil {
		return err
	}
	recipients, err := message.GetRecipients()
	if err != nil {
		return err
	}
	if err := session.Mail(from); err != nil {
		return fmt.Errorf("the mail server rejects the sender %s: %w", from, err)
	}
	var rejected []string
	retry := false
	for _, to := range recipients {
		err := session.Rcpt(to)
		if reply, is := errors.AsType[*textproto.Error](err); is {
			rejected = append(rejected, fmt.Sprintf("%s (%d %s)", to, reply.Code, reply.Msg))
			retry = retry || m.awaitsAll && reply.Code < firstPermanentCode
		} else if err != nil {
			return err
		}
	}
	rejection := "the mail server rejects " + strings.Join(rejected, ", ")
	if retry || len(rejected) == len(recipients) {
		return errors.New(rejection)
	}
	data, err := session.Data()
	if err == nil {
		_, err = message.WriteTo(data)
	}
	if err == nil {
		err = data.Close()
	}
	switch {
	case err != nil:
		return fmt.Errorf("send the message: %w", err)
	case len(rejected) > 0:
		return partialError(rejection)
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
