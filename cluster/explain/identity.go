package explain

import (
	"cmp"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/internal/lookup"
	"github.com/troupe-project/troupe/cluster/internal/troublegroup"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// observerOf returns the name of a framework as an observer. A confined framework is named by its ID, so that it can't impersonate a
// service by taking its name.
func observerOf(f *view.Framework) string {
	if secrets.IsConfined(f.Fact.Framework.Labels) {
		return "framework " + f.ID()
	}
	return nameOfFramework(f)
}

// reportedBy returns a copy of a problem that an agent or a framework has reported, with the source at the beginning of its texts.
func reportedBy(source string, reported *trouble.Trouble) *trouble.Trouble {
	one := proto.CloneOf(reported)
	one.Observer = source
	return withSource(source, one)
}

func withSource(source string, one *trouble.Trouble) *trouble.Trouble {
	one.Text, one.Summary = source+": "+text.FirstLine(one.Text), source+": "+text.FirstLine(cmp.Or(one.Summary, one.Text))
	return one
}

// identify completes the hosts, keys and observers of troubles. Before the call, Key contains only the source of a trouble, if any.
// The format of keys must never change, because the alerter would announce open problems again.
func (s *snapshot) identify(all []*trouble.Trouble) {
	seen := map[string]int{}
	for _, one := range all {
		for n, host := range one.Hosts { // Masters and services use other names than agents.
			one.Hosts[n] = s.namesOf(host)[0]
		}
		one.Observer = cmp.Or(one.Observer, lookup.Observer)
		one.Key += subjectOf(one)
		if seen[one.Key]++; seen[one.Key] > 1 {
			one.Key += fmt.Sprintf(" (%d)", seen[one.Key])
		}
	}
}

func subjectOf(one *trouble.Trouble) string {
	kind, hosts, object := kinds.Of(one), strings.Join(one.Hosts, " "), ""
	switch noun, _ := one.Object(); noun {
	case "app", "job", "volume", "agent", "task":
		object = one.Affected[0]
	}
	switch {
	case kind.Grouping == kinds.Cluster, one.Kind == kindSetIncomplete:
		return one.Kind
	case one.Kind == kindServiceFailing:
		return one.Kind + " " + hosts + " " + one.Unit
	case kind.IsAbsence() && kind.Layer == kinds.Hosts:
		return "agent " + hosts
	case kind.IsAbsence():
		object = ""
	case object != "" && kind.Grouping == kinds.Outage:
		return object
	}
	return strings.TrimSpace(one.Kind + " " + cmp.Or(object, hosts))
}

// addressOf returns the host and port at which an agent's node listens.
func addressOf(a *view.Agent) string { return actors.AddressOf(a.Fact.Pid) }

// groupOf returns the group of a trouble that a framework reports. It is empty if the trouble affects several groups.
func groupOf(f *view.Framework, one *trouble.Trouble) string {
	return cmp.Or(secrets.FrameworkGroup(f.Fact.Framework), troublegroup.Of(one))
}
