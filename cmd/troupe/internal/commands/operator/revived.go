package operator

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/registrar"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/masterlog"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/recovery"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// A backup contains grants and tokens. Those that the masters know as revoked stay revoked, and `troupe restore` lists the others that it
// brings back.

// presentOnDisk returns the state that a restore into --work_dir replaces.
func (r restore) presentOnDisk(ctx context.Context) (present statestore.Backup, err error) {
	if *r.quorum {
		logs, err := masterlog.From(ctx)
		if err != nil {
			return present, err
		}
		return logs.Backup(*r.workDir)
	}
	if !statestore.Exists(*r.workDir) {
		return present, nil
	}
	err = statestore.EditFile(*r.workDir, func(store statestore.Store) (err error) {
		present.Entries, err = store.Fetch()
		return err
	})
	if errors.Is(err, statestore.ErrInUse) {
		present.Entries, err = statestore.FetchCopy(*r.workDir)
	}
	return present, err
}

// leaderAmong returns the master that considers itself the leader.
func leaderAmong(way cli.Access, masters []surveyed) (cli.Endpoint, error) {
	i := slices.IndexFunc(masters, surveyed.leads)
	if i < 0 {
		return cli.Endpoint{}, errors.New("no master leads")
	}
	return cli.Endpoint{Access: way, Address: masters[i].address}, nil
}

// backupAtMasters returns the state of the leading master.
func backupAtMasters(ctx context.Context, way cli.Access, masters []surveyed) (statestore.Backup, error) {
	leader, err := leaderAmong(way, masters)
	if err != nil {
		return statestore.Backup{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, mastersTimeout)
	defer cancel()
	content, err := leader.Open(ctx, http.MethodGet, "/registry/backup", nil)
	if err != nil {
		return statestore.Backup{}, err
	}
	defer content.Close()
	return statestore.ReadBackup(content)
}

// revocationsAt returns the revocations of all masters. If a master doesn't respond, the restore lists more permissions as valid.
func revocationsAt(ctx context.Context, masters ...cli.Endpoint) (all access.Revocations) {
	for _, master := range masters {
		limited, cancel := context.WithTimeout(ctx, surveyTimeout)
		var known access.Revocations
		_ = master.Get(limited, access.RevocationsPath, &known)
		cancel()
		all = all.Merge(known)
	}
	return all
}

// keepRevoked removes the revoked permissions from a backup, because the next leader may not know all revocations. It prints them, and
// those that the backup brings back. unreadable is the error from reading the present entries.
func (r restore) keepRevoked(backup *statestore.Backup, revocations access.Revocations, present []*local.Entry, unreadable error) {
	rest := recovery.WithoutRevoked(backup.Entries, revocations)
	saved, restored := registrar.Grantees(backup.Entries), registrar.Grantees(rest)
	if !*r.quorum { // All members need the same backup, but their records can differ.
		backup.Entries = rest
	}
	dropRevokedClients(restored, registrar.JoinedHosts(present))
	list := func(title string, lines []string) {
		fmt.Fprintln(r.warnings, title)
		for _, line := range lines {
			fmt.Fprintln(r.warnings, "  "+cli.Printable(line))
		}
	}
	if lines := revived(saved, restored, time.Now()); len(lines) > 0 {
		list("note: these permissions in the backup stay revoked:", lines)
	}
	switch lines := revived(restored, registrar.Grantees(present), time.Now()); {
	case len(lines) > 0:
		if unreadable != nil {
			fmt.Fprintln(r.warnings, "warning: can't compare the backup with the masters' present state:", cli.Printable(unreadable.Error()))
		}
		list("warning: the backup brings back these permissions, for which no revocation is known:", lines)
		fmt.Fprintln(r.warnings, "If you ended them after the backup, end them again with `troupe token revoke` and `troupe access`")
	case *r.dryRun:
		fmt.Fprintln(r.warnings, "the backup brings back no tokens or grants")
	}
}

// nameLosses prints the later permissions, secrets and receivers that a backup undoes. unreadable is the error from reading the present entries.
func (r restore) nameLosses(backup statestore.Backup, present []*local.Entry, unreadable error) {
	restored := registrar.Grantees(backup.Entries)
	if unreadable == nil && len(present) == 0 {
		return
	}
	if names := unknownUsers(restored, registrar.Grantees(present)); len(names) > 0 {
		fmt.Fprintf(r.warnings, "warning: the backup lacks the grants of these users: %s\nThey lose them; make them again with `troupe access grant`\n",
			cli.Printable(strings.Join(names, ", ")))
	}
	if names := lostTokens(restored, registrar.Grantees(present), time.Now()); len(names) > 0 {
		fmt.Fprintf(r.warnings, "warning: the backup lacks these tokens: %s\n"+
			"They become invalid; replace them with `troupe token create`, or for a client with `troupe invite --client`\n", cli.Printable(strings.Join(names, ", ")))
	}
	// The restore reports a damaged backup, and must be able to replace a damaged registry.
	saved, _ := registrar.Secrets(backup.Entries)
	current, _ := registrar.Secrets(present)
	if names := changedSecrets(saved, current); len(names) > 0 {
		fmt.Fprintf(r.warnings, "warning: the backup lacks the last change of these secrets: %s\n"+
			"After the restore, `troupe secret list` shows the outdated tasks, and `troupe secret set` restarts them\n",
			cli.Printable(strings.Join(names, ", ")))
	}
	if names := revivedSecrets(saved, current); len(names) > 0 && unreadable == nil {
		fmt.Fprintf(r.warnings, "warning: the backup brings back secrets that the cluster doesn't have now: %s\n"+
			"If you deleted them after the backup, delete them again with `troupe secret delete`\n", cli.Printable(strings.Join(names, ", ")))
	}
	if unreadable == nil {
		recovery.WarnOfReceivers(r.warnings, backup.Entries, present)
	}
}

// lostTokens returns the names of the valid tokens that were created or replaced after the backup.
func lostTokens(restored, present *local.GranteesListed, now time.Time) (names []string) {
	digests := map[string][]byte{}
	for _, grantee := range restored.Grantees {
		digests[grantee.Principal] = grantee.GetToken().GetDigest()
	}
	for _, grantee := range present.Grantees {
		if token := grantee.Token; token != nil && !isExpired(token, now) && !bytes.Equal(token.Digest, digests[grantee.Principal]) {
			names = append(names, strings.TrimPrefix(grantee.Principal, "token:"))
		}
	}
	return names
}

func isExpired(token *local.AccessToken, now time.Time) bool {
	return token.GetExpires() != 0 && token.GetExpires() <= now.Unix()
}

// revivedSecrets returns the names of the secrets that were deleted after the backup. present is nil if it is unreadable.
func revivedSecrets(restored, present *local.SecretsListed) (names []string) {
	exists := map[string]bool{}
	for _, secret := range present.GetSecrets() {
		exists[secret.Name] = true
	}
	for _, secret := range restored.GetSecrets() {
		if present != nil && !exists[secret.Name] && !secrets.IsInternal(secret.Name) {
			names = append(names, secret.Name)
		}
	}
	return names
}

// unknownUsers returns the users who got their first grant after the backup, and still have one.
func unknownUsers(restored, present *local.GranteesListed) (names []string) {
	known := map[string]bool{}
	for _, grantee := range restored.Grantees {
		known[grantee.Principal] = true
	}
	for _, grantee := range present.Grantees {
		if !known[grantee.Principal] && grantee.Token == nil && len(grantee.Grants) > 0 {
			names = append(names, grantee.Principal)
		}
	}
	return names
}

// changedSecrets returns the names of the secrets that a restore removes or sets to an earlier value.
func changedSecrets(restored, present *local.SecretsListed) (names []string) {
	changed := map[string]int64{}
	for _, secret := range restored.GetSecrets() {
		changed[secret.Name] = secret.ChangedNanos
	}
	for _, secret := range present.GetSecrets() {
		if secret.ChangedNanos > changed[secret.Name] && !secrets.IsInternal(secret.Name) {
			names = append(names, secret.Name)
		}
	}
	return names
}

// dropRevokedClients removes the tokens of revoked clients, which the leading master deletes again by itself.
func dropRevokedClients(restored *local.GranteesListed, hosts []*local.JoinedHost) {
	ended := invitation.EndedTokens(hosts)
	restored.Grantees = slices.DeleteFunc(restored.Grantees, func(grantee *local.Grantee) bool {
		return slices.ContainsFunc(ended, func(digest []byte) bool { return bytes.Equal(digest, grantee.GetToken().GetDigest()) })
	})
}

// revived describes the permissions that principals have after a restore, but not at present.
func revived(restored, present *local.GranteesListed, now time.Time) (lines []string) {
	byPrincipal := map[string]*local.Grantee{}
	for _, grantee := range present.Grantees {
		byPrincipal[grantee.Principal] = grantee
	}
	for _, grantee := range restored.Grantees {
		current, token := byPrincipal[grantee.Principal], grantee.Token
		if isExpired(token, now) {
			continue
		}
		if token != nil && !bytes.Equal(token.Digest, current.GetToken().GetDigest()) {
			line := "token " + strings.TrimPrefix(grantee.Principal, "token:") + ": " + cmp.Or(describeGrants(grantee.Grants), "no grants")
			if current != nil {
				line += " (an earlier token with this name)"
			}
			lines = append(lines, line)
			continue
		}
		levels := map[string]rights.Level{}
		for _, grant := range current.GetGrants() {
			levels[grant.Group], _ = rights.ParseLevel(grant.Level)
		}
		gained := slices.DeleteFunc(slices.Clone(grantee.Grants), func(grant *local.Grant) bool {
			level, _ := rights.ParseLevel(grant.Level)
			return level <= rights.Levels(levels).Level(grant.Group)
		})
		if len(gained) > 0 {
			lines = append(lines, "grant of "+grantee.Principal+": "+describeGrants(gained))
		}
	}
	return lines
}

func describeGrants(grants []*local.Grant) string {
	described := make([]string, len(grants))
	for i, grant := range grants {
		described[i] = grant.Level + " of " + grant.Group
	}
	return strings.Join(described, ", ")
}
