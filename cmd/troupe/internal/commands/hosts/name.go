package hosts

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/clienttoken"
)

// This file has the flag --name of `troupe host add`. The masters keep the name in their flag --cluster, and logins repeat it.

// checkName returns an error if the flag is invalid.
func (a *addition) checkName() error {
	switch {
	case !clienttoken.PlainName().MatchString(a.name):
		return fmt.Errorf("flag --name=%s: expected up to 63 letters, digits, dots, hyphens and underscores", cli.Printable(a.name))
	case len(a.selection) > 0:
		return errors.New("flag --name can't be used with flags that select a cluster")
	}
	return nil
}

// selectByName selects the context with the name, if there is one. It reports whether empty machines form a new cluster. With a name, they
// never join the cluster of another context.
func (a *addition) selectByName(isNew bool) (bool, error) {
	if a.name == "" {
		return isNew, nil
	}
	contexts, err := cli.ReadContexts()
	if err != nil {
		return false, err
	}
	members := where(a.machines, func(m *machine) bool { return !m.isNew() })
	switch {
	case contexts.Contexts[a.name] == nil:
		a.given["master.cluster"] = a.name
		return true, nil
	case len(members) == 0 && !isNew:
		a.selection = []string{"--context=" + a.name}
	case len(members) == 0 || members[0].authority == "" || !slices.Contains(contextsOf(contexts, members[0].authority), a.name):
		return false, cli.Refused(fmt.Errorf("the context %s belongs to another cluster; choose another name, or first run `troupe context rename %[1]s NEW`", a.name))
	}
	return false, nil
}

// requireAllHosts refuses to rename the selected cluster unless the user has listed all of its hosts. With only some of them, the user
// probably wants a new cluster, and has mistyped an address.
func (c *cluster) requireAllHosts(ctx context.Context, formerName string, listed []*machine) error {
	_, all, err := c.list(ctx)
	missing := where(all, func(h *host) bool { return !slices.ContainsFunc(listed, func(m *machine) bool { return m.is(h) }) })
	if err != nil || len(missing) == 0 {
		return err
	}
	return cli.Refused(fmt.Errorf("%s is a host of the cluster %s. For a new cluster, use other servers. To rename this one to %s, also list %s",
		listed[0].Destination, cli.Printable(formerName), c.name, names(missing)))
}
