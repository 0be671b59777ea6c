package hostnames

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/text"
)

// Logins contains the SSH logins for the hosts of one cluster, by the address of the host. The cluster doesn't store them, because
// user names and the aliases of ssh differ between computers. The file is only a cache: the masters know which hosts exist, and each login
// checks which host it has reached.
type Logins map[string]Login

// Login is how this computer reaches a host.
type Login struct {
	Name        string `json:"name"`
	Destination string `json:"destination"`
	// Removed is set for a former host, so that `troupe host remove` can be repeated.
	Removed bool `json:"removed,omitempty"`
}

// Digest returns a short hash of a cluster's CA certificate, or an empty string if the certificate is empty.
func Digest(certificate string) string {
	if certificate = strings.TrimSpace(certificate); certificate == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(certificate))
	return hex.EncodeToString(sum[:12])
}

// LoginsFile returns the path of the logins for the cluster with a Digest.
func LoginsFile(authority string) (string, error) { return cli.OfContext("hosts", authority) }

// ReadLogins returns the logins for the cluster with a Digest.
func ReadLogins(authority string) (Logins, error) {
	known := Logins{}
	path, err := LoginsFile(authority)
	if err != nil {
		return known, nil // Without a home directory, there is no file.
	}
	content, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(content, &known)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return known, nil
}

// Redirect makes the commands that begin with `ssh HOST` use this computer's destination for that host. A command stays as it is if the
// destination is unknown or can't be read.
func Redirect(ctx context.Context, master cli.Endpoint, commands ...*string) {
	if !slices.ContainsFunc(commands, func(command *string) bool { return strings.HasPrefix(*command, "ssh ") }) {
		return
	}
	certificate, err := master.Read(ctx, "/join")
	if err != nil {
		return
	}
	logins, _ := ReadLogins(Digest(string(certificate)))
	if len(logins) == 0 {
		return
	}
	table, destinations := Read(ctx, master), map[string]string{}
	for address, login := range logins {
		for _, name := range append(table.Others(address), address) {
			if !login.Removed {
				destinations[name] = login.Destination
			}
		}
	}
	for _, command := range commands {
		if words := strings.SplitN(*command, " ", 3); len(words) == 3 && words[0] == "ssh" && destinations[words[1]] != "" {
			*command = text.ShellLine("ssh", destinations[words[1]]) + " " + words[2]
		}
	}
}
