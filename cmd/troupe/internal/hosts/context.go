package hosts

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/remote"
	"github.com/troupe-project/troupe/messages/pattern"
)

// sshSetting is the setting of a context with the destinations through which it connects.
const sshSetting = "ssh"

// contextsOf returns the names of the contexts for a cluster, beginning with the current one.
func contextsOf(contexts *cli.Contexts, authority string) []string {
	var found []string
	for _, name := range append([]string{contexts.Current}, slices.Sorted(maps.Keys(contexts.Contexts))...) {
		certificate, _ := os.ReadFile(contexts.Contexts[name]["ssl_ca_file"]) // A context without TLS has no such file.
		if digest(string(certificate)) == authority && !slices.Contains(found, name) {
			found = append(found, name)
		}
	}
	return found
}

// useContext selects a context, and returns an error unless its cluster accepts it.
func (c *cluster) useContext(ctx context.Context, name string) error {
	c.selection = []string{"--context=" + name}
	_, _, err := c.list(ctx)
	return err
}

// selectContext selects a working context for the cluster that the machines belong to. If there is none, it creates one.
func (c *cluster) selectContext(ctx context.Context, members []*machine) error {
	contexts, err := cli.ReadContexts()
	if err != nil {
		return err
	}
	var failure error
	for _, name := range contextsOf(contexts, members[0].authority) {
		if failure = c.useContext(ctx, name); failure == nil {
			return nil
		}
	}
	i := slices.IndexFunc(members, func(m *machine) bool { return m.runsMaster })
	if i < 0 {
		return cmp.Or(failure, cli.Refused(fmt.Errorf("%s belongs to a cluster for which this computer has no context; also name the host of one of its masters", members[0].Destination)))
	}
	return c.createContext(ctx, contexts, members[i])
}

var notInName = pattern.Of(`[^a-z0-9]+`)

// clientName returns a new name for this computer's credential.
func clientName() string {
	name, _ := os.Hostname() // Without a host name, the random suffix still makes the name unique.
	name, _, _ = strings.Cut(strings.ToLower(name), ".")
	name = strings.Trim(notInName().ReplaceAllString(name, "-"), "-")
	return fmt.Sprintf("%.40s-%s", cmp.Or(name, "client"), strings.ToLower(rand.Text()[:6]))
}

// createContext invites this computer at the host of a master, and selects the new context.
func (c *cluster) createContext(ctx context.Context, contexts *cli.Contexts, master *machine) error {
	client := clientName()
	output, err := master.Run(ctx, `troupe invite --client="$client"`, remote.Values{"client": client})
	if err != nil {
		return fmt.Errorf("create a credential on %w", err)
	}
	var proposed, masters, token string
	if _, err := fmt.Sscanf(output, "troupe context set %s --master=%s --token=%s", &proposed, &masters, &token); err != nil {
		return fmt.Errorf("%s: unexpected output of `troupe invite --client`: %w", master.Destination, err)
	}
	name := proposed
	for number := 2; contexts.Contexts[name] != nil; number++ {
		name = fmt.Sprint(proposed, "-", number)
	}
	set := func(more ...string) error {
		c.selection = nil
		if err := c.quiet().troupe(ctx, slices.Concat([]string{"context", "set", "--master=" + masters, "--token=" + token}, more, []string{"--", name})...); err != nil {
			return err
		}
		return c.useContext(ctx, name)
	}
	if err := set("--" + sshSetting + "=" + master.Destination); err != nil && set() != nil { // Hosts with version 0.2.0 have no relay, so try a direct connection.
		c.selection = nil
		return errors.Join(err, c.quiet().troupe(ctx, "context", "remove", "--", name))
	}
	c.report("created the context %s; to end its access, run `sudo troupe revoke %s` on the host of a master", cli.Printable(name), client)
	return nil
}

// updateContexts writes the addresses of the present masters into all contexts of the cluster. A context that connects through SSH also
// gets the destinations of these masters.
func updateContexts(all []*host) error {
	var masters, destinations []string
	for _, h := range where(all, (*host).hasMaster) {
		if masters = append(masters, h.master.Address); h.destination != "" {
			destinations = append(destinations, h.destination)
		}
	}
	contexts, err := cli.ReadContexts()
	if err != nil || len(masters) == 0 {
		return err
	}
	for _, name := range contextsOf(contexts, all[0].authority) {
		values := maps.Clone(contexts.Contexts[name])
		if !slices.ContainsFunc(cli.SplitList(values["master"]), func(address string) bool { return slices.Contains(masters, address) }) {
			continue // The context uses a proxy, or host names that the user has chosen.
		}
		if values["master"] = strings.Join(masters, ","); values[sshSetting] != "" && len(destinations) > 0 {
			values[sshSetting] = strings.Join(destinations, ",")
		}
		if !maps.Equal(values, contexts.Contexts[name]) {
			err = errors.Join(err, contexts.Set(name, values))
		}
	}
	return err
}
