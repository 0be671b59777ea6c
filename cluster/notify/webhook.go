package notify

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/trouble"
)

// webhookMessage is version 4 of the format of Alertmanager's webhooks. As there, it contains all current alerts of its
// group, and its status is "resolved" only if none of them is firing. Each receiver is one group.
type webhookMessage struct {
	Version           string            `json:"version"`
	GroupKey          string            `json:"groupKey"`
	TruncatedAlerts   int               `json:"truncatedAlerts"`
	Status            string            `json:"status"`
	Receiver          string            `json:"receiver"`
	GroupLabels       map[string]string `json:"groupLabels"`
	CommonLabels      map[string]string `json:"commonLabels"`
	CommonAnnotations map[string]string `json:"commonAnnotations"`
	ExternalURL       string            `json:"externalURL"`
	Alerts            []webhookAlert    `json:"alerts"`
}

type webhookAlert struct {
	Status       string            `json:"status"`
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations"`
	StartsAt     time.Time         `json:"startsAt"`
	EndsAt       time.Time         `json:"endsAt"`
	GeneratorURL string            `json:"generatorURL"`
	Fingerprint  string            `json:"fingerprint"`
}

const (
	firing   = "firing"
	resolved = "resolved"
	// maxAlerts keeps a message below the usual limit of 1 MB for requests.
	maxAlerts = 1000
)

func (s *Sender) webhookBody(message *alerts.SendMessage, now time.Time) []byte {
	body := webhookMessage{
		Version: "4", Status: resolved, Receiver: message.Receiver.Name, ExternalURL: s.Page(),
		GroupKey: fmt.Sprintf("{}:{cluster=%q}", s.clusterName()), GroupLabels: map[string]string{"cluster": s.clusterName()},
	}
	if message.Receiver.OwnGroupKey {
		body.GroupKey = fmt.Sprintf("{receiver=%q}:{cluster=%q}", message.Receiver.Name, s.clusterName())
	}
	highest := trouble.Severity_SEVERITY_UNSPECIFIED // of the firing alerts, or else of the resolved ones
	problems := slices.Concat(message.Problems, message.Ongoing)
	if message.Test { // It has its own group, so that it doesn't change an open incident.
		test := &trouble.Trouble{Key: fmt.Sprint("test ", now.UnixNano()), Severity: message.Receiver.Severity, Summary: testSummary}
		problems, body.GroupKey = []*alerts.Problem{{Name: "test", Trouble: test, Started: now.Unix()}}, body.GroupKey+":test"
	}
	for _, p := range problems {
		if p.Ended == 0 && body.Status != firing {
			body.Status, highest = firing, trouble.Severity_SEVERITY_UNSPECIFIED
		}
		if p.Ended == 0 || body.Status != firing {
			highest = max(highest, severityOf(p))
		}
		if len(body.Alerts) == maxAlerts {
			body.TruncatedAlerts++
			continue
		}
		alert := s.webhookAlert(p, message.Consequences)
		body.CommonLabels, body.CommonAnnotations = common(body.CommonLabels, alert.Labels), common(body.CommonAnnotations, alert.Annotations)
		body.Alerts = append(body.Alerts, alert)
	}
	if body.CommonLabels != nil { // Receivers route the whole message by this label.
		body.CommonLabels["severity"] = strings.ToLower(highest.String())
	}
	encoded, _ := json.Marshal(body) // These types can't fail.
	return encoded
}

// severityOf returns the severity of a problem, or the delivered one if that is higher. Receivers route messages by severity, and a
// pager that has received a critical alert must also receive its end.
func severityOf(p *alerts.Problem) trouble.Severity {
	if len(p.Notifications) > 0 {
		return max(p.Trouble.Severity, p.Notifications[0].Severity)
	}
	return p.Trouble.Severity
}

func (s *Sender) webhookAlert(p *alerts.Problem, consequences []*trouble.Trouble) webhookAlert {
	t := proto.CloneOf(p.Trouble)
	members := []*trouble.Trouble{t}
	for _, one := range consequences {
		if t.Cause == t.Key && one.Cause == t.Key && p.Ended == 0 {
			members = append(members, one)
		}
	}
	t.Severity = severityOf(p)
	folded := trouble.Fold(members)[0]
	digest := sha256.Sum256([]byte(s.Cluster + "\x00" + t.Key))
	alert := webhookAlert{
		Status: firing, StartsAt: time.Unix(p.Started, 0).UTC(), GeneratorURL: s.Page(), Fingerprint: hex.EncodeToString(digest[:8]),
		Labels: map[string]string{
			"alertname": p.Name, "cluster": s.clusterName(), "severity": strings.ToLower(t.Severity.String()), "problem": line(t.Key), "group": line(t.Group),
		},
		Annotations: map[string]string{"summary": line(t.Summary), "affected": line(affected(folded)), "next_step": line(cmp.Or(t.Next, "troupe trouble"))},
	}
	if p.Ended != 0 {
		alert.Status, alert.EndsAt = resolved, time.Unix(p.Ended, 0).UTC()
	}
	if !p.Event {
		alert.Annotations["description"] = strings.Join(problemEntry(folded, p).details, "\n")
	}
	for _, values := range []map[string]string{alert.Labels, alert.Annotations} {
		maps.DeleteFunc(values, func(_, value string) bool { return value == "" })
	}
	return alert
}

// common returns the pairs that both maps have. known is nil for the first alert.
func common(known, next map[string]string) map[string]string {
	if known == nil {
		return maps.Clone(next)
	}
	maps.DeleteFunc(known, func(name, value string) bool { return next[name] != value })
	return known
}
