package hosts

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
)

type (
	destinations hostnames.Logins
	login        = hostnames.Login
)

// authorityOf returns the digest of a cluster's CA certificate. The digest identifies the cluster, whereas two clusters can have the same
// private addresses or context name.
func authorityOf(ctx context.Context, leader cli.Endpoint) (string, error) {
	certificate, err := leader.Read(ctx, "/join")
	if cli.IsNotFound(err) {
		return "", cli.Refused(fmt.Errorf("the cluster at %s doesn't let hosts join; run `sudo troupe invite` on the host of its master", leader.Name()))
	}
	return digest(string(certificate)), err
}

func digest(certificate string) string { return hostnames.Digest(certificate) }

func readDestinations(authority string) (destinations, error) {
	known, err := hostnames.ReadLogins(authority)
	return destinations(known), err
}

func changeDestinations(authority string, change func(destinations)) error {
	known, err := readDestinations(authority)
	if err != nil {
		return err
	}
	change(known)
	content, err := json.MarshalIndent(known, "", "  ")
	if err != nil {
		return err
	}
	path, err := hostnames.LoginsFile(authority)
	if err != nil {
		return err
	}
	return cli.ReplaceFile(path, content)
}
