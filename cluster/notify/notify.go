// Package notify sends notifications by email, to chats, and as JSON to any server: those of Chronos about failed jobs
// (Adapter), and those of the masters about all problems (Sender).
package notify

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	pb "github.com/troupe-project/troupe/messages/chronos"
)

// Options contains the receivers of notifications. All are optional.
type Options struct {
	// URL receives the notification as JSON. Credentials are optional, as user:password.
	URL, Credentials string
	// Chats are webhooks of Slack or Mattermost.
	Chats []string
	Mail  Mail
	Log   zerolog.Logger
}

// Anybody reports whether there is any receiver.
func (o Options) Anybody() bool { return o.URL != "" || len(o.Chats) > 0 || o.Mail.Server != "" }

// Adapter sends each Notice (messages/chronos/call.proto). Create it with New.
type Adapter struct {
	options Options
	client  *http.Client
	turns   chan struct{}
	tls     *tls.Config // for mail servers
}

const (
	// atOnce is the number of notifications that are sent concurrently.
	atOnce = 10
	// patience is the timeout of a notification.
	patience = 30 * time.Second
)

// New returns an Adapter.
func New(options Options) *Adapter {
	return &Adapter{options: options, client: &http.Client{Timeout: patience}, turns: make(chan struct{}, atOnce), tls: &tls.Config{MinVersion: tls.VersionTLS12}}
}

// Receive implements actors.Adapter.
func (a *Adapter) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	notice, ok := msg.(*pb.Notice)
	if !ok {
		return
	}
	a.turns <- struct{}{}
	go func() {
		defer func() { <-a.turns }()
		a.send(notice)
	}()
}

// send notifies all receivers, even if some of them fail.
func (a *Adapter) send(notice *pb.Notice) {
	failed := func(who string, err error) {
		if err != nil {
			a.options.Log.Error().Err(err).Str("job", notice.Job.GetName()).Str("notice", notice.Subject).Msg("can't tell " + who)
		}
	}
	if a.options.URL != "" {
		failed("the server of --http_notification_url", a.post(a.options.URL, a.options.Credentials, details(notice)))
	}
	for _, chat := range a.options.Chats {
		text := strings.TrimSuffix(notice.Subject+": "+notice.Message, ": ")
		failed("a chat", a.post(chat, "", map[string]string{"text": text}))
	}
	if a.options.Mail.Server == "" {
		return
	}
	for owner := range strings.SplitSeq(notice.Job.GetOwner(), ",") {
		if owner = strings.TrimSpace(owner); owner != "" {
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			failed(owner, mailer{Mail: a.options.Mail, tls: a.tls}.send(ctx, []string{owner}, notice.Subject, notice.Message))
			cancel()
		}
	}
}

// details returns the fields that Chronos sends. All values are strings, including numbers.
func details(notice *pb.Notice) map[string]string {
	job := notice.Job
	decimal := func(n float64) string { return strconv.FormatFloat(n, 'f', -1, 64) }
	all := map[string]string{
		"subject": notice.Subject, "job": job.Name, "command": job.Command, "cpus": decimal(job.Cpus), "mem": decimal(job.Mem),
		"softError": strconv.FormatBool(job.SoftError), "errorCount": strconv.Itoa(int(job.ErrorCount)),
		"errorsSinceLastSuccess": strconv.Itoa(int(job.ErrorsSinceLastSuccess)), "successCount": strconv.Itoa(int(job.SuccessCount)),
		"executor": job.Executor, "executorFlags": job.ExecutorFlags, "lastError": job.LastError, "lastSuccess": job.LastSuccess,
		"retries": strconv.Itoa(int(job.GetRetries())), "uris": strings.Join(job.Uris, ","),
	}
	if notice.Message != "" {
		all["message"] = notice.Message
	}
	if job.Owner != "" {
		all["to"] = job.Owner
	}
	return all
}

func (a *Adapter) post(url, credentials string, body map[string]string) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(context.Background(), http.MethodPost, url, bytes.NewReader(text))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	if user, password, found := strings.Cut(credentials, ":"); found {
		request.SetBasicAuth(user, password)
	}
	response, err := a.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	io.Copy(io.Discard, io.LimitReader(response.Body, 1<<16))
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("server returned %s", response.Status)
	}
	return nil
}
