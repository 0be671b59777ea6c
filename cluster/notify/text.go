package notify

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/trouble"
)

// This file formats messages for people, in emails and chats.

const (
	maxMailLength = 30_000
	// maxChatLength is Discord's limit.
	maxChatLength    = 2000
	maxSubjectLength = 150
	maxLineLength    = 350
	// maxConsequences is the number of consequences that an entry lists.
	maxConsequences = 5

	testSummary = "this is a test of `troupe alert test`; no action is needed"
)

// entry is a cause with its consequences, or an event.
type entry struct {
	heading string
	details []string
}

func (e entry) String() string {
	return strings.Join(append([]string{e.heading}, e.details...), "\n  ")
}

// plain returns one line without characters that control a terminal or the direction of text.
func plain(text string) string {
	return strings.Map(func(c rune) rune {
		if unicode.IsControl(c) || unicode.In(c, unicode.Zl, unicode.Zp, unicode.Bidi_Control) {
			return ' '
		}
		return c
	}, strings.ToValidUTF8(text, "?"))
}

func shorten(text string, limit int) string {
	if utf8.RuneCountInString(text) > limit {
		return string([]rune(text)[:limit-1]) + "…"
	}
	return text
}

// wholeClauses is like shorten, but omits entire clauses if possible, so that no command is cut.
func wholeClauses(text string, limit int) string {
	short := shorten(text, limit)
	if end := max(strings.LastIndex(short, "; "), strings.LastIndex(short, ". ")); short != text && end > 0 {
		return short[:end]
	}
	return short
}

func line(parts ...string) string { return shorten(plain(strings.Join(parts, "")), maxLineLength) }

func timestamp(seconds int64) string {
	return time.Unix(seconds, 0).UTC().Format("2006-01-02 15:04:05 UTC")
}

func affected(t *trouble.Trouble) string {
	sources := []*trouble.Trouble{t}
	if len(t.Affected) == 0 { // A lost host, for example, affects the apps that wait for it.
		sources = t.Consequences
	}
	var all []string
	more := 0
	for _, source := range sources {
		for _, name := range source.Affected {
			if !slices.Contains(all, name) {
				all = append(all, name)
			}
		}
		if len(source.Affected) > 0 {
			more += max(0, int(source.AffectedCount)-len(source.Affected))
		}
	}
	names := strings.Join(all, ", ")
	if more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return names
}

// entries returns current problems, then resolved ones, then events.
func entries(message *alerts.SendMessage) (all []entry) {
	if message.Test {
		return []entry{{heading: "TEST: " + testSummary}}
	}
	var current, resolved []*trouble.Trouble
	var events []entry
	currentByKey, resolvedByKey := map[string]*alerts.Problem{}, map[string]*alerts.Problem{}
	for _, p := range message.Problems {
		switch t := p.Trouble; {
		case p.Event:
			events = append(events, entry{line("FINISHED: ", t.Summary), []string{line("Affects: ", affected(t)), "Time: " + timestamp(p.Ended), line("Details: ", t.Next)}})
		case p.Ended == 0:
			current, currentByKey[t.Key] = append(current, t), p
		default:
			if resolvedByKey[t.Key] != nil { // It has occurred twice while the receiver was down.
				t = proto.CloneOf(t)
				t.Key, t.Cause = fmt.Sprint(t.Key, len(resolved)), ""
			}
			resolved, resolvedByKey[t.Key] = append(resolved, t), p
		}
	}
	for _, t := range trouble.Fold(slices.Concat(current, message.Consequences)) {
		all = append(all, problemEntry(t, currentByKey[t.Key]))
	}
	for _, t := range trouble.Fold(resolved) {
		all = append(all, problemEntry(t, resolvedByKey[t.Key]))
	}
	return append(all, events...)
}

// problemEntry describes a folded trouble. p has the times of its cause.
func problemEntry(t *trouble.Trouble, p *alerts.Problem) entry {
	var known *alerts.Notification
	if len(p.GetNotifications()) > 0 && p.Notifications[0].Delivered != 0 {
		known = p.Notifications[0]
	}
	state, period := t.Severity.String(), "Since: "+timestamp(p.GetStarted())
	if p.GetEnded() != 0 {
		state, period = "RESOLVED", "From: "+timestamp(p.Started)+" to "+timestamp(p.Ended)
	} else if known.GetSeverity() == trouble.Severity_CRITICAL {
		state = "STILL CRITICAL"
	}
	e := entry{heading: line(state, ": ", t.Summary)}
	if names := affected(t); names != "" {
		e.details = append(e.details, line("Affects: ", names))
	}
	for _, consequence := range t.Consequences[:min(len(t.Consequences), maxConsequences)] {
		e.details = append(e.details, wholeClauses(line("Consequence: ", consequence.Summary), maxSubjectLength))
	}
	if more := len(t.Consequences) - maxConsequences; more > 0 {
		e.details = append(e.details, fmt.Sprintf("Further consequences: %d", more))
	}
	e.details = append(e.details, period)
	if p.GetEnded() == 0 || known == nil {
		e.details = append(e.details, line("Next step: ", cmp.Or(t.Next, "troupe trouble")))
	}
	if p.GetEnded() == 0 && t.Kind == "agent_unreachable" {
		e.details = append(e.details, "If the host doesn't respond, check its power and its network.")
	}
	return e
}

func (s *Sender) clusterName() string { return shorten(plain(cmp.Or(s.Cluster, "Troupe")), 60) }

// text returns a subject, and a body with as many entries as fit into limit bytes, but at least one.
func (s *Sender) text(message *alerts.SendMessage, limit int) (subject, body string) {
	all, prefix := entries(message), "["+s.clusterName()+"] "
	if len(all) == 0 {
		return "", ""
	}
	subject = shorten(prefix+all[0].heading, maxSubjectLength)
	if len(all) > 1 {
		subject += fmt.Sprintf(" (and %d more)", len(all)-1)
	}
	for i, e := range all {
		next := prefix + e.String() + "\n\n"
		if i > 0 && len(body)+len(next) > limit {
			body += fmt.Sprintf("%d more are not listed here; see `troupe alert history`.\n", len(all)-i)
			break
		}
		body += next
	}
	return subject, body + s.Page() + "\n"
}

// mention matches what Mattermost and Discord take for the mention of a user or channel.
var mention = pattern.Of(`(^|[^\pL\pN])@|@(?i:(everyone|here))`)

// chatEscapes keep text inside a code block, in which Slack still parses mentions and links in angle brackets.
var chatEscapes = strings.NewReplacer("`", "'", "&", "&amp;", "<", "&lt;", ">", "&gt;")

// chatBody returns the format of Slack's incoming webhooks. The text is one code block, so that nothing in it is markup.
func (s *Sender) chatBody(message *alerts.SendMessage) []byte {
	const fence = "```"
	_, text := s.text(message, maxChatLength*3/4)
	text = mention().ReplaceAllString(chatEscapes.Replace(strings.TrimSpace(text)), "$1@\u200b$2")
	text = fence + "\n" + shorten(text, maxChatLength-2*len(fence)-2) + "\n" + fence
	body, _ := json.Marshal(map[string]any{"text": text, "link_names": false, "unfurl_links": false, "unfurl_media": false}) // These types can't fail.
	return body
}
