package hosts

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/userfile"
)

// destinations contains the SSH logins for the hosts of one cluster, by the address of the host. The cluster doesn't store them, because
// user names and the aliases of ssh differ between computers. The file is only a cache: the masters know which hosts exist, and each login
// checks which host it has reached.
type destinations map[string]login

type login struct {
	Name        string `json:"name"`
	Destination string `json:"destination"`
	// Removed is set for a former host, so that `troupe host remove` can be repeated.
	Removed bool `json:"removed,omitempty"`
}

// addressOf returns the address of the host with a name. It returns an unknown name unchanged.
func (d destinations) addressOf(name string) string {
	for address, known := range d {
		if known.Name == name {
			return address
		}
	}
	return name
}

// authorityOf returns the digest of a cluster's CA certificate. The digest identifies the cluster, whereas two clusters can have the same
// private addresses or context name.
func authorityOf(ctx context.Context, leader cli.Endpoint) (string, error) {
	certificate, err := leader.Read(ctx, "/join")
	if cli.IsNotFound(err) {
		return "", cli.Refused(fmt.Errorf("the cluster at %s doesn't let hosts join; run `sudo troupe invite` on the host of its master", leader.Name()))
	}
	return digest(string(certificate)), err
}

// digest returns a short hash of a certificate, or an empty string if the certificate is empty.
func digest(certificate string) string {
	if certificate = strings.TrimSpace(certificate); certificate == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(certificate))
	return hex.EncodeToString(sum[:12])
}

func destinationsFile(authority string) (string, error) {
	return userfile.OfContext("hosts", authority)
}

func readDestinations(authority string) (destinations, error) {
	known := destinations{}
	path, err := destinationsFile(authority)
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
	path, err := destinationsFile(authority)
	if err != nil {
		return err
	}
	return userfile.Replace(path, content)
}
