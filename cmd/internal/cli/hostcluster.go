package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"

	"github.com/rs/zerolog"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// HostClusterFile contains the cluster of this host's troupe-* services, with the settings of a context. As the value of
// --context, this path selects that cluster.
const HostClusterFile = "/etc/troupe/cluster.yaml"

// The package creates a credential for root and the group troupe, and `troupe invite` and `troupe join` another one for
// all users of the host, who may only read.
const (
	HostCredentialFile = "/etc/troupe/credential"
	HostReaderFile     = "/etc/troupe/reader"
)

// HostCredentialHint tells users who can't read the credential of this host's services how to get it. It completes
// an error about missing permissions.
func HostCredentialHint() string {
	file, err := os.Open(HostCredentialFile)
	if errors.Is(err, fs.ErrPermission) {
		return "; for this host's cluster, use sudo or join the group troupe"
	}
	if err == nil {
		file.Close()
	}
	return ""
}

// readHostCluster returns the settings, or nil if there is no such file. Users who can't read the credential get the one
// that only allows reading, if there is one.
func readHostCluster(path string) (map[string]string, error) {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return nil, nil
	}
	var values map[string]string
	if err == nil {
		err = yaml.Unmarshal(content, &values)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %s", path, withoutValues(err))
	}
	if file, err := os.Open(values["credential"]); errors.Is(err, fs.ErrPermission) {
		delete(values, "credential")
		if _, err := os.Stat(HostReaderFile); err == nil {
			values["credential"] = HostReaderFile
		}
	} else if err == nil {
		file.Close()
	}
	return values, nil
}

// WorkDir is the default working directory of masters and agents that were installed from packages.
const WorkDir = "/var/lib/mesos"

// MembersFile returns the file in an agent's working directory that contains the current masters.
func MembersFile(workDir string) string { return filepath.Join(workDir, "masters") }

// hostMembersFile returns the file in which the daemons of this host store the current masters. It is that of the agent,
// whose configuration is next to that of the cluster.
func hostMembersFile(hostCluster string) string {
	agent := flags.On(pflag.NewFlagSet("agent", pflag.ContinueOnError))
	workDir := agent.Path("work_dir", "", "")
	_ = agent.ReadConfig(filepath.Join(filepath.Dir(hostCluster), "agent.yaml")) // The agent reports errors.
	return MembersFile(cmp.Or(*workDir, WorkDir))
}

// hostAccess returns the client for a service of this host's cluster: one on this host, or one whose certificate the
// cluster's authority has signed. file contains the host's credential. The client is nil for other services, which must not
// receive a credential for the cluster.
func hostAccess(hostCluster, address string) (client *http.Client, file string) {
	at, err := url.Parse(address)
	if err != nil || at.User != nil {
		return nil, ""
	}
	values, err := readHostCluster(hostCluster)
	if err != nil || values == nil {
		return nil, ""
	}
	if authority := values["ssl_ca_file"]; at.Scheme == "https" && authority != "" {
		if client, err = (&transport.TLS{CA: authority}).HTTPClient(); err != nil {
			return nil, ""
		}
	} else if net.ParseIP(at.Hostname()).IsLoopback() {
		client = http.DefaultClient
	}
	return client, values["credential"]
}

// hostCredential returns the credential in a file of this host, or nil if it can't be read.
func hostCredential(file string) *access.Credential {
	credential, _ := access.ReadCredential(file, zerolog.Nop())
	return credential
}

// WithHostTLS returns the access to a master that requires TLS, with the files of this host's cluster. The user's
// credential takes precedence. It returns false if this host has no such files.
func (a Access) WithHostTLS(master string) (secure Access, known bool) {
	return a.withHostTLS(HostClusterFile, master)
}

func (a Access) withHostTLS(hostCluster, master string) (secure Access, known bool) {
	client, file := hostAccess(hostCluster, "https://"+master)
	credential := hostCredential(file)
	if _, hasOwn := a.Client.Transport.(credentialTransport); client == nil || credential == nil && !hasOwn {
		return a, false
	}
	switch given := a.Client.Transport.(type) {
	case credentialTransport:
		credential = &given.credential
	case anonymousTransport:
		credential = nil
	}
	return Access{"https", WithCredential(client, credential)}, true
}
