package marathon

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// A service of Compose with several instances can publish its ports as service ports. This file reports those that no balancer serves.

// watchPublishedPorts starts or ends the checks of an app whose definition may have changed.
func (m *Marathon) watchPublishedPorts(a *app) {
	if a.definition().GetLabels()[pb.PublishedPortsLabel] == "" {
		m.troubles.published.Delete(a.id())
	} else if !m.troubles.published.Has(a.id()) {
		m.troubles.published.Set(a.id(), 0)
	}
}

// unservedPorts returns the published ports of an app with instances that no balancer serves.
func (m *Marathon) unservedPorts(definition *pb.App) (ports []int32) {
	published := definition.GetLabels()[pb.PublishedPortsLabel]
	if published == "" || definition.GetInstances() == 0 {
		return nil
	}
	served := m.servedPorts(definition)
	for text := range strings.SplitSeq(published, ",") {
		if port, err := strconv.ParseUint(text, 10, 16); err == nil && !slices.Contains(served, int32(port)) {
			ports = append(ports, int32(port))
		}
	}
	return ports
}

// portTroubles reports the apps with a published port that hasn't been served for some time.
func (m *Marathon) portTroubles(s *framework.Session) (found []*trouble.Trouble) {
	for id, since := range m.troubles.published.All() {
		definition := m.apps.Get(id).definition()
		if definition == nil {
			m.troubles.published.Delete(id)
			continue
		}
		var ports []string
		for _, port := range m.unservedPorts(definition) {
			ports = append(ports, fmt.Sprint(port))
		}
		switch {
		case len(ports) == 0:
			m.troubles.published.Set(id, 0)
		case since == 0:
			m.troubles.published.Set(id, momentOf(s.Now()))
		case s.Now().Sub(since.time()) >= symptomDelay:
			found = append(found, &trouble.Trouble{
				Kind: "port_unserved", Severity: trouble.Severity_WARNING, Since: inSeconds(since.time()), Step: reason.Do(reason.Explain, id),
				Text:     fmt.Sprintf("no load balancer serves the published port %s of app %s", strings.Join(ports, " and "), id),
				Affected: []string{"app " + id}, AffectedCount: 1,
			})
		}
	}
	return found
}
