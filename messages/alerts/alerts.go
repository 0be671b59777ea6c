// Package alerts contains the messages with which a master notifies people of problems.
package alerts

import "strings"

// Types of receivers.
const (
	Webhook   = "webhook"
	Slack     = "slack"
	Email     = "email"
	Heartbeat = "heartbeat"
)

// Kinds of events.
const (
	Deployments = "deployments"
	Jobs        = "jobs"
)

// SecretPrefix begins the names of the secrets with the URLs of receivers. No client can read or change them.
const SecretPrefix = ".alerts/"

// Within reports whether an ID is that of the group or of something in it. The empty ID of the cluster's own problems is
// only within /.
func Within(id, group string) bool {
	return group == "/" || id == group || strings.HasPrefix(id, group+"/")
}
