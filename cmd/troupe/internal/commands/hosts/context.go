package hosts

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/clienttoken"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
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

// namedContext returns the value of --context, if no other flag selects the cluster.
func (c *cluster) namedContext() string {
	if len(c.selection) != 1 || !strings.HasPrefix(c.selection[0], "--context=") || c.selection[0] == "--context="+cli.HostClusterFile {
		return ""
	}
	return strings.TrimPrefix(c.selection[0], "--context=")
}

// selectContext selects a working context for the cluster that the machines belong to. If there is none, it renews a revoked credential,
// or creates a context.
func (c *cluster) selectContext(ctx context.Context, members []*machine) error {
	contexts, err := cli.ReadContexts()
	if err != nil {
		return err
	}
	candidates := contextsOf(contexts, members[0].authority)
	if wanted := cmp.Or(c.namedContext(), c.name); slices.Contains(candidates, wanted) {
		candidates = []string{wanted}
	} else if c.namedContext() != "" {
		return nil // The caller refuses hosts of another cluster.
	}
	isFixed := c.namedContext() != "" || contexts.Contexts[c.name] != nil
	var failure error
	revoked := ""
	for _, name := range candidates {
		if failure = c.useContext(ctx, name); failure == nil {
			return c.renameContext(ctx, name, members)
		} else if rest.StatusOf(failure) == http.StatusUnauthorized {
			revoked = cmp.Or(revoked, name)
		}
	}
	i := slices.IndexFunc(members, func(m *machine) bool { return m.runsMaster })
	switch {
	case i < 0 && revoked != "":
		return cli.Refused(fmt.Errorf("the credential of the context %s is no longer valid; to renew it, also name the host of a master", cli.Printable(revoked)))
	case revoked != "":
		if err := c.renewContext(ctx, revoked, contexts.Contexts[revoked], members[i]); err != nil {
			return err
		}
		return c.renameContext(ctx, revoked, members)
	case i < 0 || isFixed:
		return cmp.Or(failure, cli.Refused(fmt.Errorf("%s belongs to a cluster for which this computer has no context; also name the host of one of its masters", members[0].Destination)))
	}
	return c.createContext(ctx, contexts, members[i], members)
}

// renameContext gives the selected context the name that the user wants, if any.
func (c *cluster) renameContext(ctx context.Context, name string, members []*machine) error {
	if c.name == "" || c.name == name {
		return nil
	}
	if err := c.requireAllHosts(ctx, name, members); err != nil {
		return err
	}
	c.selection = nil
	if err := c.troupe(ctx, "context", "rename", "--", name, c.name); err != nil {
		return err
	}
	c.report("renamed the context %s to %s", cli.Printable(name), c.name)
	return c.useContext(ctx, c.name)
}

var notInName = pattern.Of(`[^a-z0-9]+`)

// clientName returns a new name for this computer's credential.
func clientName() string {
	name, _ := os.Hostname() // Without a host name, the random suffix still makes the name unique.
	name, _, _ = strings.Cut(strings.ToLower(name), ".")
	name = strings.Trim(notInName().ReplaceAllString(name, "-"), "-")
	return fmt.Sprintf("%.40s-%s", cmp.Or(name, "client"), strings.ToLower(rand.Text()[:6]))
}

// inviteClient returns a new login for this computer, and the name with which it can be revoked.
func inviteClient(ctx context.Context, master *machine) (login clienttoken.Login, client string, err error) {
	client = clientName()
	output, err := master.Run(ctx, `troupe invite --client="$client"`, remote.Values{"client": client})
	if err != nil {
		return login, "", fmt.Errorf("create a credential on %w", err)
	}
	if login, err = clienttoken.ParseLogin(output); err != nil {
		return login, "", fmt.Errorf("%s: unexpected output: %w", master.Destination, err)
	}
	return login, client, nil
}

// setContext stores and selects a context. The token replaces the credential and the CA certificate of the settings.
func (c *cluster) setContext(ctx context.Context, name string, token clienttoken.Token, settings map[string]string) error {
	encoded, err := token.Encode()
	if err != nil {
		return err
	}
	line := []string{"context", "set", "--token=" + encoded}
	for setting, value := range settings {
		if setting != "credential" && setting != "ssl_ca_file" {
			line = append(line, "--"+setting+"="+value)
		}
	}
	c.selection = nil
	if err := c.quiet().troupe(ctx, append(line, "--", name)...); err != nil {
		return err
	}
	return c.useContext(ctx, name)
}

// renewContext gives a context a new credential, and selects it.
func (c *cluster) renewContext(ctx context.Context, name string, settings map[string]string, master *machine) error {
	login, client, err := inviteClient(ctx, master)
	if err == nil {
		err = c.setContext(ctx, name, login.Token, settings)
	}
	if err != nil {
		return err
	}
	c.report("renewed the credential of the context %s; `troupe revoke %s` ends its access", cli.Printable(name), client)
	return nil
}

// createContext invites this computer at the host of a master, and selects the new context.
func (c *cluster) createContext(ctx context.Context, contexts *cli.Contexts, master *machine, members []*machine) error {
	login, client, err := inviteClient(ctx, master)
	if err != nil {
		return err
	}
	name := cmp.Or(c.name, login.Name)
	for number := 2; contexts.Contexts[name] != nil; number++ {
		name = fmt.Sprint(login.Name, "-", number)
	}
	err = c.setContext(ctx, name, login.Token, map[string]string{"master": login.Settings["master"], sshSetting: master.Destination})
	if err == nil && c.name != "" && c.name != login.Name {
		err = c.requireAllHosts(ctx, login.Name, members)
	}
	if err != nil {
		c.selection = nil
		return errors.Join(err, c.quiet().troupe(ctx, "context", "remove", "--", name))
	}
	c.report("created the context %s; `troupe revoke %s` ends its access", cli.Printable(name), client)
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
