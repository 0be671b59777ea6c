package hosts

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/consequence"
	"github.com/troupe-project/troupe/messages/text"
)

// Masters of version 0.4.0 give all permissions to users without a grant, and later ones give them none. The former can't list these
// users, so an upgrade reads the files of their hosts.

// readUsers prints the settings of a master, its record of grants and its credentials, separated by null characters.
const readUsers = `
settings=$(troupe config show master --defaults=/usr/share/troupe/master.yaml)
value() { printf '%s\n' "$settings" | sed -n "s|^$1=\(file://\)\{0,1\}||p"; }
printf '%s\0' "$settings"
cat "$(value work_dir)/grants.json" 2> /dev/null || true
printf '\0'
[ -z "$(value credentials)" ] || cat "$(value credentials)"`

// storedGrants is the response of /access.
type storedGrants struct {
	// Enforced means that the cluster has had a grant.
	Enforced bool
	Grants   []access.Grant
}

// requireAccess returns an error unless the user accepts that the upgrade of the hosts ends the access of users without a grant.
func (r *rolling) requireAccess(ctx context.Context, hosts []*host) error {
	var stored storedGrants
	if err := r.await(ctx, func(ctx context.Context, s servers) error { return s.leader.Get(ctx, "/access", &stored) }); err != nil {
		return err
	}
	var all []*consequence.Consequence
	for _, h := range where(hosts, func(h *host) bool { return h.machine.runsMaster || h.machine.facts["enabled"] == "enabled" }) {
		output, err := h.machine.Run(ctx, readUsers, nil)
		if err != nil {
			return fmt.Errorf("read the users of the master on %w", err)
		}
		lost, err := lostAccess(output, stored)
		if err != nil {
			return fmt.Errorf("read the users of the master on %s: %w", h, err)
		}
		all = append(all, lost...)
	}
	slices.SortFunc(all, func(a, b *consequence.Consequence) int { return cli.Natural(a.Subject, b.Subject) })
	return r.user.Require(slices.CompactFunc(all, func(a, b *consequence.Consequence) bool { return a.Subject == b.Subject }))
}

// lostAccess returns the consequences of upgrading a master for which readUsers has printed the output.
func lostAccess(output string, stored storedGrants) (lost []*consequence.Consequence, err error) {
	shown, rest, _ := strings.Cut(output, "\x00")
	recorded, credentials, _ := strings.Cut(rest, "\x00")
	settings := map[string]string{}
	for line := range strings.SplitSeq(shown, "\n") {
		name, value, _ := strings.Cut(line, "=")
		settings[name] = value
	}
	if _, isUpgraded := settings["admins"]; isUpgraded {
		return nil, nil
	}
	add := func(subject, loss, principal string) {
		lost = append(lost, consequence.New(consequence.LoseAccess, subject,
			"%s, except as rules of the ACLs allow; to keep it, first run `troupe access grant %s LEVEL GROUP`", loss, principal))
	}
	if issuer := settings["oidc_issuer"]; issuer != "" && !stored.Enforced {
		add(issuer, "all accounts at "+issuer+" lose their access", "USER")
	}
	if slices.Contains(cli.SplitList(settings["http_authenticators"]+","+settings["http_framework_authenticators"]), "jwt") {
		add("jwt", "subjects of JSON web tokens without a grant lose their access", "SUBJECT")
	}
	var record access.Record
	_ = json.Unmarshal([]byte(recorded), &record) // Without it, the list also has users whose grants were all revoked.
	unaffected := slices.Concat(cli.SplitList(settings["service_principals"]), record.Limited)
	for _, grant := range stored.Grants {
		unaffected = append(unaffected, grant.Principal)
	}
	if credentials, err = text.Decode([]byte(credentials)); err != nil {
		return nil, err
	}
	users, err := access.ParsePrincipals(credentials)
	for _, name := range users {
		if !slices.Contains(unaffected, name) {
			add(name, name+" has no grant, and loses its access", text.ShellLine(name))
		}
	}
	return lost, err
}
