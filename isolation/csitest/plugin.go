// Package csitest contains a CSI plugin for tests.
package csitest

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Plugin is a CSI plugin with the official messages and server. All its volumes are the same directory of the host.
type Plugin struct {
	csi.UnimplementedNodeServer
	Directory string

	mu    sync.Mutex
	calls []string
}

func (p *Plugin) record(format string, values ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls = append(p.calls, fmt.Sprintf(format, values...))
}

// Take returns the calls since the last call of Take.
func (p *Plugin) Take() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	calls := strings.Join(p.calls, "; ")
	p.calls = nil
	return calls
}

func (p *Plugin) NodeGetCapabilities(context.Context, *csi.NodeGetCapabilitiesRequest) (*csi.NodeGetCapabilitiesResponse, error) {
	capability := func(kind csi.NodeServiceCapability_RPC_Type) *csi.NodeServiceCapability {
		return &csi.NodeServiceCapability{Type: &csi.NodeServiceCapability_Rpc{Rpc: &csi.NodeServiceCapability_RPC{Type: kind}}}
	}
	return &csi.NodeGetCapabilitiesResponse{Capabilities: []*csi.NodeServiceCapability{
		capability(csi.NodeServiceCapability_RPC_GET_VOLUME_STATS), capability(csi.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME),
	}}, nil
}

func (p *Plugin) NodeStageVolume(_ context.Context, r *csi.NodeStageVolumeRequest) (*csi.NodeStageVolumeResponse, error) {
	p.record("stage %s %v", r.VolumeId, r.Secrets)
	_, err := os.Stat(r.StagingTargetPath)
	return &csi.NodeStageVolumeResponse{}, err
}

func (p *Plugin) NodePublishVolume(_ context.Context, r *csi.NodePublishVolumeRequest) (*csi.NodePublishVolumeResponse, error) {
	p.record("publish %s %s %s %v", r.VolumeId, r.VolumeCapability.GetMount().GetFsType(), r.VolumeCapability.GetAccessMode().GetMode(), r.VolumeContext)
	if r.VolumeId == "broken" {
		return nil, status.Error(codes.Internal, "the disk is broken: 100%")
	}
	if err := os.Mkdir(r.TargetPath, 0o755); err != nil {
		return nil, err
	}
	return &csi.NodePublishVolumeResponse{}, unix.Mount(p.Directory, r.TargetPath, "", unix.MS_BIND, "")
}

func (p *Plugin) NodeUnpublishVolume(_ context.Context, r *csi.NodeUnpublishVolumeRequest) (*csi.NodeUnpublishVolumeResponse, error) {
	p.record("unpublish %s", r.VolumeId)
	unix.Unmount(r.TargetPath, 0)
	os.Remove(r.TargetPath)
	return &csi.NodeUnpublishVolumeResponse{}, nil
}

func (p *Plugin) NodeUnstageVolume(_ context.Context, r *csi.NodeUnstageVolumeRequest) (*csi.NodeUnstageVolumeResponse, error) {
	p.record("unstage %s", r.VolumeId)
	return &csi.NodeUnstageVolumeResponse{}, nil
}

// Start runs the plugin hostpath.test until the end of the test, and adds its configuration to a directory for
// --csi_plugin_config_dir.
func Start(t testing.TB, configurations string) *Plugin {
	t.Helper()
	hosttest.NeedRoot(t, "to mount volumes")
	p := &Plugin{Directory: t.TempDir()}
	hosttest.LetOthersIn(t, p.Directory)
	socket := filepath.Join(t.TempDir(), "socket")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	csi.RegisterNodeServer(server, p)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	configuration := fmt.Sprintf(`{"type": "hostpath.test", "endpoints": [{"csi_service": "NODE_SERVICE", "endpoint": "unix://%s"}]}`, socket)
	if err := os.WriteFile(filepath.Join(configurations, "hostpath.json"), []byte(configuration), 0o644); err != nil {
		t.Fatal(err)
	}
	return p
}
