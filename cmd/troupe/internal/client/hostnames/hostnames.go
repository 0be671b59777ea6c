// Package hostnames lets commands accept all names of a host. Pass the user's words through Listed before you compare them with the
// hostnames of agents:
//
//	words = hostnames.Listed(ctx, leader, words...)
//
// The leading master decides which names belong to a host.
package hostnames

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// Table maps each alternative name of a host to the hostname of the host's agent.
type Table map[string]string

// Read returns the table of a cluster. The table is empty for masters of Mesos. Errors are ignored, because the
// command's next request reports them.
func Read(ctx context.Context, leader cli.Endpoint) (table Table) {
	if leader.Get(ctx, "/host-names", &table) != nil {
		return nil
	}
	return table
}

// Listed returns the words, with each alternative name of a host replaced by the hostname of its agent.
func (t Table) Listed(words ...string) (listed []string) {
	for _, word := range words {
		listed = append(listed, cmp.Or(t[word], word))
	}
	return listed
}

// Others returns all names of the host that word refers to, except word itself.
func (t Table) Others(word string) []string {
	listed := cmp.Or(t[word], word)
	names := []string{listed}
	for name, hostname := range t {
		if hostname == listed {
			names = append(names, name)
		}
	}
	slices.Sort(names[1:])
	return slices.DeleteFunc(names, func(name string) bool { return name == word })
}

// Listed is like Table.Listed. It reads the table only if there are words.
func Listed(ctx context.Context, leader cli.Endpoint, words ...string) []string {
	if len(words) == 0 {
		return words
	}
	return Read(ctx, leader).Listed(words...)
}

// Chooser is like cli.Chooser, but accepts all names of the hosts in the list.
func Chooser(ctx context.Context, leader cli.Endpoint, list string) func(values ...string) bool {
	return cli.Chooser(strings.Join(Listed(ctx, leader, cli.SplitList(list)...), ","))
}

// OfAgent returns the names of an agent, beginning with its ID.
func OfAgent(a *masterv1.Response_GetAgents_Agent) []string {
	return []string{a.GetAgentInfo().GetId().GetValue(), a.GetAgentInfo().GetHostname()}
}
