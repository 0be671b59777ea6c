package csi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Plugin is the configuration of a plugin, in the format of Mesos' CSIPluginInfo.
type Plugin struct {
	Type, Name string
	Endpoints  []struct {
		Service  string `json:"csi_service"`
		Endpoint string
	}
	// Containers contains the commands of managed plugins.
	Containers []managed
	// TargetPathRoot is the parent directory of published volumes. The default is in the agent's work directory.
	TargetPathRoot string `json:"target_path_root"`
	// TargetPathExists is for plugins that don't create the directory of a volume, against the specification.
	TargetPathExists bool `json:"target_path_exists"`

	socket string // empty for managed plugins that are not started
}

// Read reads the plugins in a directory, in which each file describes one. It logs and skips invalid files, and returns an
// error if there are no others.
func Read(directory string, log zerolog.Logger) ([]*Plugin, error) {
	entries, err := os.ReadDir(directory)
	if err != nil {
		return nil, err
	}
	var plugins []*Plugin
	var invalid error
	for _, entry := range entries {
		path := filepath.Join(directory, entry.Name())
		content, err := os.ReadFile(path)
		plugin := &Plugin{}
		if err == nil {
			err = json.Unmarshal(content, plugin)
		}
		if err == nil {
			err = plugin.complete()
		}
		if err != nil {
			invalid = fmt.Errorf("%s: %w", path, err)
			log.Error().Err(invalid).Msg("skipping an invalid configuration of a CSI plugin")
			continue
		}
		plugins = append(plugins, plugin)
	}
	if len(plugins) == 0 {
		return nil, cmp.Or(invalid, fmt.Errorf("%s contains no CSI plugins", directory))
	}
	return plugins, nil
}

func (p *Plugin) complete() error {
	p.Name = cmp.Or(p.Name, "default")
	for _, endpoint := range p.Endpoints {
		if endpoint.Service == "NODE_SERVICE" {
			p.socket = strings.TrimPrefix(endpoint.Endpoint, "unix://")
		}
	}
	program, err := p.program()
	switch {
	case err != nil:
		return err
	case p.Type == "" || !filepath.IsLocal(p.Type) || !filepath.IsLocal(p.Name):
		return errors.New("expected the type of the plugin, such as nfs.csi.k8s.io")
	case program == nil && !filepath.IsAbs(p.socket):
		return errors.New("expected NODE_SERVICE in endpoints, with the path of a Unix socket, or in containers, with a command")
	}
	return nil
}

// Find reads the configuration of the plugin with this type.
func Find(directory, kind string, log zerolog.Logger) (*Plugin, error) {
	plugins, err := Read(directory, log)
	if err != nil {
		return nil, err
	}
	var known []string
	for _, plugin := range plugins {
		if plugin.Type == kind {
			return plugin, nil
		}
		known = append(known, plugin.Type)
	}
	return nil, fmt.Errorf("this agent has no CSI plugin '%s', but %s", kind, strings.Join(known, ", "))
}

// Volume is a published volume.
type Volume struct {
	ID string
	// Staging and Target are directories on the host. Plugins that stage volumes mount them in Staging first.
	Staging, Target string
}

// Volume returns the paths of a volume, which have the same form as in Mesos.
func (p *Plugin) Volume(workDir, id string) Volume {
	base := filepath.Join(workDir, "csi", p.Type, p.Name, "mounts", url.PathEscape(id))
	volume := Volume{ID: id, Staging: filepath.Join(base, "staging"), Target: filepath.Join(base, "target")}
	if p.TargetPathRoot != "" {
		volume.Target = filepath.Join(p.TargetPathRoot, url.PathEscape(id), "target")
	}
	return volume
}

// Publish mounts a volume on the host. The secrets must be resolved. After an error, call Unpublish.
func (p *Plugin) Publish(ctx context.Context, volume Volume, wanted *mesos.Volume_Source_CSIVolume_StaticProvisioning) error {
	capability, err := proto.Marshal(wanted.GetVolumeCapability()) // Mesos has copied this message from CSI.
	if err != nil {
		return err
	}
	if err := p.awaitReady(ctx); err != nil {
		return err
	}
	stages, err := p.stages(ctx)
	if err != nil {
		return err
	}
	staging := ""
	if stages {
		staging = volume.Staging
		if err := os.MkdirAll(staging, 0o755); err != nil {
			return err
		}
		_, err := p.call(ctx, "NodeStageVolume", message(nil).text(1, volume.ID).text(3, staging).bytes(4, capability).
			texts(5, plain(wanted.GetNodeStageSecrets())).texts(6, wanted.GetVolumeContext()))
		if err != nil {
			return err
		}
	}
	directory := filepath.Dir(volume.Target)
	if p.TargetPathExists {
		directory = volume.Target
	}
	if err := os.MkdirAll(directory, 0o755); err != nil {
		return err
	}
	_, err = p.call(ctx, "NodePublishVolume", message(nil).text(1, volume.ID).text(3, staging).text(4, volume.Target).bytes(5, capability).
		boolean(6, IsReadOnly(wanted)).texts(7, plain(wanted.GetNodePublishSecrets())).texts(8, wanted.GetVolumeContext()))
	return err
}

// Unpublish reverses Publish, even if it was interrupted, or the plugin no longer knows the volume.
func (p *Plugin) Unpublish(ctx context.Context, volume Volume) error {
	if _, err := p.call(ctx, "NodeUnpublishVolume", message(nil).text(1, volume.ID).text(2, volume.Target)); err != nil && !hasStatus(err, notFound) {
		return err
	}
	if _, err := os.Stat(volume.Staging); err == nil {
		if _, err := p.call(ctx, "NodeUnstageVolume", message(nil).text(1, volume.ID).text(2, volume.Staging)); err != nil && !hasStatus(err, notFound) {
			return err
		}
	}
	for _, path := range []string{volume.Target, volume.Staging, filepath.Dir(volume.Target), filepath.Dir(volume.Staging)} {
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) { // Remove fails while data remains.
			return err
		}
	}
	return nil
}

// stages reports whether volumes must be staged.
func (p *Plugin) stages(ctx context.Context) (stages bool, err error) {
	response, err := p.call(ctx, "NodeGetCapabilities", nil)
	response.each(1, func(capability message) {
		capability.each(1, func(rpc message) {
			rpc.each(1, func(kind message) {
				const stageUnstageVolume = 1
				stages = stages || bytes.Equal(kind, []byte{stageUnstageVolume})
			})
		})
	})
	return stages, err
}

// IsReadOnly reports whether the access mode of a volume only allows reading.
func IsReadOnly(wanted *mesos.Volume_Source_CSIVolume_StaticProvisioning) bool {
	mode := wanted.GetVolumeCapability().GetAccessMode().GetMode()
	return mode == mesos.Volume_Source_CSIVolume_VolumeCapability_AccessMode_SINGLE_NODE_READER_ONLY ||
		mode == mesos.Volume_Source_CSIVolume_VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY
}

func plain(secrets map[string]*mesos.Secret) map[string]string {
	values := map[string]string{}
	for key, secret := range secrets {
		values[key] = string(secret.GetValue().GetData())
	}
	return values
}
