package routing

import mesos "github.com/troupe-project/troupe/messages/mesos/v1"

// NameAttribute is the attribute with which the agent of a joined host reports the name that users know the host by. The agent's
// hostname can't be that name, because other hosts must resolve it, and it can't change.
const NameAttribute = "troupe.name"

// HostName returns the value of NameAttribute, or hostname if the agent has none.
func HostName(attributes []*mesos.Attribute, hostname string) string {
	for _, attribute := range attributes {
		if name := attribute.GetText().GetValue(); name != "" && attribute.GetName() == NameAttribute {
			return name
		}
	}
	return hostname
}
