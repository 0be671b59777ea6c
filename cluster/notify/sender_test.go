package notify

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/egress"
	"github.com/troupe-project/troupe/messages/trouble"
)

// newSender returns a sender for which the name of a secret is its value.
func newSender() *Sender {
	return &Sender{
		Cluster: "prod", Page: func() string { return "https://master/#/alerts" }, Policy: func() egress.Policy { return egress.Policy{} },
		Secret: func(_ context.Context, name string) ([]byte, error) { return []byte(name), nil },
	}
}

func problem(key, summary string, ended int64) *alerts.Problem {
	return &alerts.Problem{Name: "some_kind", Started: 60, Ended: ended, Trouble: &trouble.Trouble{
		Key: key, Cause: key, Severity: trouble.Severity_CRITICAL, Summary: summary, Next: "troupe why " + key, Affected: []string{"app /web"}, AffectedCount: 3,
	}}
}

func lostHost() *alerts.SendMessage {
	known := problem("disk", "the disk is full", 180)
	known.Notifications = []*alerts.Notification{{Delivered: 120}}
	return &alerts.SendMessage{
		Receiver: &alerts.Receiver{Name: "team"}, Problems: []*alerts.Problem{known, problem("h2", "agent h2 is unreachable", 0)},
		Consequences: []*trouble.Trouble{{Key: "master", Cause: "h2", Summary: "master h2 doesn't respond"}},
	}
}

func TestText(t *testing.T) {
	subject, body := newSender().text(lostHost(), maxMailLength)
	const want = `[prod] CRITICAL: agent h2 is unreachable (and 1 more)
[prod] CRITICAL: agent h2 is unreachable
  Affects: app /web and 2 more
  Consequence: master h2 doesn't respond
  Since: 1970-01-01 00:01:00 UTC
  Next step: troupe why h2

[prod] RESOLVED: the disk is full
  Affects: app /web and 2 more
  From: 1970-01-01 00:01:00 UTC to 1970-01-01 00:03:00 UTC

https://master/#/alerts
`
	if got := subject + "\n" + body; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestMessageAboutHostWithoutPower(t *testing.T) {
	message := lostHost()
	host := message.Problems[1].Trouble
	host.Kind, host.Next, host.Affected, host.AffectedCount = "agent_unreachable", "ssh h2 journalctl", nil, 0
	message.Consequences = append(message.Consequences, &trouble.Trouble{
		Key: "db", Cause: "h2", Affected: []string{"app /db"}, AffectedCount: 1, Summary: "app /db is waiting; run troupe" + strings.Repeat(" x", 100),
	})
	_, body := newSender().text(message, maxMailLength)
	for _, want := range []string{"Affects: app /db\n", "Consequence: app /db is waiting\n", "check its power"} {
		if !strings.Contains(body, want) {
			t.Errorf("%q is missing in\n%s", want, body)
		}
	}
	if got := string(newSender().webhookBody(message, time.Now())); !strings.Contains(got, `"affected":"app /db"`) {
		t.Errorf("got %s", got)
	}
}

func TestWebhook(t *testing.T) {
	decode := func(message *alerts.SendMessage) (body webhookMessage) {
		if err := json.Unmarshal(newSender().webhookBody(message, time.Now()), &body); err != nil {
			t.Fatal(err)
		}
		return body
	}
	message := lostHost()
	first := decode(message)
	if first.Status != firing || len(first.Alerts) != 2 || first.Alerts[0].Status != resolved || first.Alerts[0].EndsAt.Unix() != 180 ||
		!strings.Contains(first.Alerts[1].Annotations["description"], "master h2") || fmt.Sprint(first.CommonLabels) != "map[alertname:some_kind cluster:prod severity:critical]" {
		t.Errorf("got %+v", first)
	}
	message.Problems = []*alerts.Problem{problem("h2", "another text", 240)}
	if last := decode(message); last.Status != resolved || last.GroupKey != first.GroupKey || last.Alerts[0].Fingerprint != first.Alerts[1].Fingerprint {
		t.Errorf("%+v doesn't resolve %+v", last, first)
	}
	if message.Ongoing = []*alerts.Problem{problem("h3", "", 0)}; decode(message).Status != firing {
		t.Error("the group is resolved although a problem lasts")
	}
}

func TestWebhookIsRoutedByReceiverAndSeverity(t *testing.T) {
	event, warning := problem("finished", "", 60), problem("warning", "", 0)
	event.Event, event.Trouble.Severity, warning.Trouble.Severity = true, trouble.Severity_NOTICE, trouble.Severity_WARNING
	for want, message := range map[string]*alerts.SendMessage{
		`{}:{cluster="prod"} critical`:             {Receiver: &alerts.Receiver{Name: "a"}, Problems: []*alerts.Problem{event, problem("critical", "", 0), warning}},
		`{receiver="a"}:{cluster="prod"} warning`:  {Receiver: &alerts.Receiver{Name: "a", OwnGroupKey: true}, Problems: []*alerts.Problem{problem("ended", "", 60), warning}},
		`{receiver="b"}:{cluster="prod"} critical`: {Receiver: &alerts.Receiver{Name: "b", OwnGroupKey: true}, Problems: []*alerts.Problem{problem("ended", "", 60), event}},
	} {
		var body webhookMessage
		if err := json.Unmarshal(newSender().webhookBody(message, time.Now()), &body); err != nil || body.GroupKey+" "+body.CommonLabels["severity"] != want {
			t.Errorf("got %+v and %v, want %s", body, err, want)
		}
	}
}

const hostile = "@channel <!here> <@U1> a@everyone ``` *bold* [a](http://b) <http://c|d> \x1b[0m\u202e\r\nBcc: all@example.com\r\n\r\n.\r\n"

func TestChatTextStaysText(t *testing.T) {
	message := &alerts.SendMessage{}
	for n := range 1000 {
		message.Problems = append(message.Problems, problem(fmt.Sprint(n), hostile, 0))
	}
	var body struct{ Text string }
	if err := json.Unmarshal(newSender().chatBody(message), &body); err != nil {
		t.Fatal(err)
	}
	inner := strings.TrimSuffix(strings.TrimPrefix(body.Text, "```\n"), "\n```")
	for _, forbidden := range []string{"`", "<", "@channel", "@everyone", "\x1b", "\u202e", "\nBcc"} {
		if strings.Contains(inner, forbidden) {
			t.Errorf("the text contains %q: %s", forbidden, body.Text)
		}
	}
	if length := utf8.RuneCountInString(body.Text); length > maxChatLength || !strings.Contains(inner, "more are not listed") {
		t.Errorf("the text has %d characters: %s", length, body.Text)
	}
}

func listen(t *testing.T, address string) net.Listener {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return listener
}

func TestMailTextStaysText(t *testing.T) {
	certified := httptest.NewTLSServer(nil) // provides a certificate
	defer certified.Close()
	listener, sender := listen(t, "127.0.0.1:0"), newSender()
	received := mails(t, tls.NewListener(listener, certified.TLS), "PLAIN")
	message := &alerts.SendMessage{
		Receiver: &alerts.Receiver{Type: alerts.Email, Secret: "smtps://u:p@" + listener.Addr().String(), From: "a@example.com", Email: []string{"b@example.com"}},
		Problems: []*alerts.Problem{problem("a", hostile, 0)},
	}
	if err := sender.Send(t.Context(), message); err == nil || <-received != "" {
		t.Fatalf("a server with an unknown certificate: got %v", err)
	}
	sender.tls = certified.Client().Transport.(*http.Transport).TLSClientConfig
	if err := sender.Send(t.Context(), message); err != nil {
		t.Fatal(err)
	}
	if mail := <-received; !strings.Contains(mail, "AUTH PLAIN AHUAcA==") || strings.Contains(mail, "\nBcc") || strings.Count(mail, "\n.\n") != 1 {
		t.Errorf("the server received\n%s", mail)
	}
}

func TestRejectedAddresses(t *testing.T) {
	listener := listen(t, "127.0.0.1:0")
	received := mails(t, listener, "PLAIN")
	const left, full = "the mail server rejects <left@example.com> (550 unknown)", "the mail server rejects <full@example.com> (452 full)"
	for _, test := range []struct {
		to                string
		failingSince      int64
		rejected, failure string
	}{
		{to: "left@example.com,b@example.com", rejected: left},
		{to: "left@example.com", failure: left},
		{to: "b@example.com,full@example.com", failure: full},
		{to: "b@example.com,full@example.com", failingSince: time.Now().Add(-time.Minute).Unix(), rejected: full},
	} {
		messenger, message := responses{sent: make(chan actors.Message, 1)}, lostHost()
		message.Receiver = &alerts.Receiver{
			Type: alerts.Email, Secret: "smtp://" + listener.Addr().String(), From: "a@example.com", Email: strings.Split(test.to, ","), FailingSince: test.failingSince,
		}
		newSender().Receive(messenger, actors.PID{}, message)
		if sent := (<-messenger.sent).(*alerts.MessageSent); sent.Rejected != test.rejected || sent.Error != test.failure {
			t.Errorf("%+v: got %v", test, sent)
		}
		if mail := <-received; strings.Contains(mail, "agent h2 is unreachable") != (test.failure == "") {
			t.Errorf("%+v: the server received\n%s", test, mail)
		}
	}
}

func TestPasswordRequiresEncryption(t *testing.T) {
	listener := listen(t, "127.0.0.1:0")
	received := mails(t, listener, "PLAIN")
	address, _ := parseURL(alerts.Email, "smtp://u:p@mail.example.com")
	m := newSender().mailer(&alerts.Receiver{From: "a@example.com"}, address)
	m.Server = listener.Addr().String()
	if err := m.send(t.Context(), []string{"b@example.com"}, "subject", "body"); err == nil || strings.Contains(<-received, "AUTH") {
		t.Errorf("a server without STARTTLS: got %v", err)
	}
}

func TestFailedDeliveries(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		http.Redirect(w, r, "/sesame-elsewhere", http.StatusFound)
	}))
	defer server.Close()
	host := server.Listener.Addr().String()
	for _, test := range []struct {
		receiver *alerts.Receiver
		want     string
	}{
		{&alerts.Receiver{Type: alerts.Webhook, Secret: "http://" + host + "/sesame"}, "returned 302 Found"},
		{&alerts.Receiver{Type: alerts.Slack, Secret: "http://" + host + "/sesame", Confined: true}, "only allowed for admins of /"},
		{&alerts.Receiver{Type: alerts.Email, Secret: "smtp://u:sesame@" + host, Confined: true}, "only allowed for admins of /"},
	} {
		err := newSender().Send(t.Context(), &alerts.SendMessage{Receiver: test.receiver, Test: true})
		if got := fmt.Sprint(err); !strings.Contains(got, test.want) || strings.Contains(got, "sesame") {
			t.Errorf("%v: got %s, want %s", test.receiver, got, test.want)
		}
	}
	if requests.Load() != 1 {
		t.Errorf("the server got %d requests, want 1", requests.Load())
	}
}

func TestInvalidReceivers(t *testing.T) {
	to := []string{"a@example.com"}
	for _, test := range []struct {
		receiver  *alerts.Receiver
		url, want string
	}{
		{&alerts.Receiver{Name: "A b", Type: alerts.Slack}, "https://example.com", "invalid name"},
		{&alerts.Receiver{Name: "a"}, "https://example.com", "invalid type"},
		{&alerts.Receiver{Name: "a", Type: alerts.Slack}, "example.com/sesame", "invalid URL"},
		{&alerts.Receiver{Name: "a", Type: alerts.Slack}, "https://example.com:70000/sesame", "port"},
		{&alerts.Receiver{Name: "a", Type: alerts.Slack, Events: []string{"runs"}}, "https://example.com", "expected deployments or jobs"},
		{&alerts.Receiver{Name: "a", Type: alerts.Slack, Confined: true}, "http://127.0.0.1:1/sesame", "only allowed for admins of /"},
		{&alerts.Receiver{Name: "a", Type: alerts.Heartbeat, Events: []string{"jobs"}}, "https://example.com", "no events"},
		{&alerts.Receiver{Name: "a", Type: alerts.Email, Email: to}, "smtp://u:12/sesame@example.com", "percent-encoded"},
		{&alerts.Receiver{Name: "a", Type: alerts.Email, Email: to, From: "a@example.com\r\nBcc: b@example.com"}, "smtp://example.com", "invalid email address"},
	} {
		if got := fmt.Sprint(newSender().Prepare(t.Context(), test.receiver, test.url)); !strings.Contains(got, test.want) || strings.Contains(got, "sesame") {
			t.Errorf("%v with %s: got %s, want %s", test.receiver, test.url, got, test.want)
		}
	}
}

// responses is a messenger that only collects what is sent.
type responses struct {
	actors.Messenger
	sent chan actors.Message
}

func (r responses) Send(_ actors.PID, msg actors.Message) { r.sent <- msg }

func TestSenderSurvivesPanics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, messenger := newSender(), responses{sent: make(chan actors.Message, 1)}
		s.Secret = func(context.Context, string) ([]byte, error) { panic("secret") }
		s.Receive(messenger, actors.PID{}, lostHost())
		if sent := (<-messenger.sent).(*alerts.MessageSent); !strings.Contains(sent.Error, "internal error") {
			t.Errorf("the result of the delivery is %v", sent)
		}

		var calls atomic.Int32
		s.Find = func(context.Context, *alerts.FindProblems) *alerts.ProblemsFound {
			if calls.Add(1) == 1 {
				panic("find")
			}
			return &alerts.ProblemsFound{}
		}
		s.Receive(messenger, actors.PID{}, &alerts.FindProblems{})
		hosttest.Advance(maxFindPause)
		s.Receive(messenger, actors.PID{}, &alerts.FindProblems{})
		if msg, ok := (<-messenger.sent).(*alerts.ProblemsFound); !ok {
			t.Errorf("the response after a panic is %v", msg)
		}
	})
}

// Several consequences of a lost host can affect the same app.
func TestAppIsNamedOnce(t *testing.T) {
	host := &trouble.Trouble{Consequences: []*trouble.Trouble{
		{Affected: []string{"volume /data", "app /db"}, AffectedCount: 2}, {Affected: []string{"app /db"}, AffectedCount: 3},
	}}
	if got := affected(host); got != "volume /data, app /db and 2 more" {
		t.Errorf("got %q", got)
	}
}
