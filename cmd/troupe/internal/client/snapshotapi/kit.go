package snapshotapi

import (
	"encoding/json"
	"fmt"

	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/text"
)

// Kit contains everything that is needed to read the snapshots of a cluster, and the secrets in them.
type Kit struct {
	Target  *snapshots.Target
	DataKey *secretstore.Key
}

const kitFormat = 1

// kitFile is JSON, so that people can take the password for restic from it.
type kitFile struct {
	Format        int      `json:"format"`
	About         string   `json:"about"`
	Repository    string   `json:"repository"`
	Password      string   `json:"password"`
	Environment   []string `json:"environment,omitempty"`
	SSHKey        string   `json:"ssh_key,omitempty"`
	SSHKnownHosts string   `json:"ssh_known_hosts,omitempty"`
	DataKey       string   `json:"data_key"`
}

// ReadKit reads a file of `troupe snapshot setup`.
func ReadKit(path string) (*Kit, error) {
	content, err := text.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var file kitFile
	if json.Unmarshal([]byte(content), &file) != nil || file.Format < 1 || file.Repository == "" || file.Password == "" {
		return nil, fmt.Errorf("%s is not a kit of `troupe snapshot setup`", path)
	}
	if file.Format > kitFormat {
		return nil, fmt.Errorf("%s has format %d, but this version supports format %d; upgrade Troupe", path, file.Format, kitFormat)
	}
	key, err := secretstore.ParseKey([]byte(file.DataKey))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &Kit{DataKey: key, Target: &snapshots.Target{
		Repository: file.Repository, Password: file.Password, Environment: file.Environment, SshKey: file.SSHKey, SshKnownHosts: file.SSHKnownHosts,
	}}, nil
}

// Marshal returns the content of the kit's file.
func (k *Kit) Marshal() []byte {
	content, _ := json.MarshalIndent(kitFile{ // Strings can always be encoded.
		Format: kitFormat, About: "Recovery kit of a Troupe cluster. It gives access to all its data and secrets; keep it outside the cluster.",
		Repository: k.Target.Repository, Password: k.Target.Password, Environment: k.Target.Environment, SSHKey: k.Target.SshKey,
		SSHKnownHosts: k.Target.SshKnownHosts, DataKey: string(k.DataKey.Marshal()),
	}, "", "  ")
	return append(content, '\n')
}

// Write saves the kit in a file.
func (k *Kit) Write(path string) error {
	if err := durable.WriteFile(path, k.Marshal(), 0o600); err != nil {
		return fmt.Errorf("write the kit: %w", err)
	}
	return nil
}
