package daemon

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/pemfile"
)

// nameFile contains the name in this host's record. The services report it instead of the machine's name, which other hosts can share.
const nameFile = configDir + "/name"

// joinedName is empty if this host hasn't joined a cluster, or has done so with an earlier version.
func joinedName() string {
	content, _ := os.ReadFile(nameFile)
	return strings.TrimSpace(string(content))
}

// displayName returns the name under which users see this host.
func displayName(otherwise string) string { return cmp.Or(joinedName(), hostname(otherwise)) }

func storeName(name string) error { return writeHostFile(nameFile, []byte(name+"\n"), 0o644) }

func hostCertificate() (tls.Certificate, error) {
	return pemfile.KeyPair(filepath.Join(sslDir, "host.crt"), filepath.Join(sslDir, "host.key"))
}

// hostClient returns a client that presents this host's certificate.
func hostClient() (*http.Client, error) {
	files := &transport.TLS{CA: filepath.Join(sslDir, "ca.crt"), Cert: filepath.Join(sslDir, "host.crt"), Key: filepath.Join(sslDir, "host.key")}
	return files.HTTPClient()
}

// updateName stores the machine's name in this host's record, and restarts the services that report it.
func updateName(ctx context.Context, out io.Writer) error {
	if os.Geteuid() != 0 {
		return errNeedsRoot
	}
	client, err := hostClient()
	if err != nil {
		return fmt.Errorf("this host hasn't joined a cluster: %w", err)
	}
	leader, err := hostClusterLeader(ctx)
	if err != nil {
		return err
	}
	name, err := invitation.Rename(ctx, client, leader.Address, hostname("localhost"))
	if err != nil {
		return fmt.Errorf("update the record of this host: %w", err)
	}
	services := []string{"troupe-agent"}
	if name != displayName("") {
		services = append(services, "troupe-dns", "troupe-lb")
	}
	if err := storeName(name); err != nil {
		return err
	}
	if err := systemctl(append([]string{"try-restart"}, services...)...); err != nil {
		return err
	}
	_, err = fmt.Fprintln(out, "the cluster knows this host as", cli.Printable(name))
	return err
}
