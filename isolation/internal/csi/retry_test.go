package csi

import (
	"context"
	"net"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/isolation/csitest"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// scriptedPlugin gives the next of its answers for each method, an error or a response, and then succeeds.
type scriptedPlugin struct {
	mu      sync.Mutex
	answers map[string][]any
	calls   []string
}

func (s *scriptedPlugin) answer(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	method := strings.TrimSuffix(strings.TrimPrefix(path.Base(info.FullMethod), "Node"), "Volume")
	if method == "GetCapabilities" {
		return handler(ctx, request)
	}
	s.calls = append(s.calls, method)
	if len(s.answers[method]) == 0 {
		return &spec.ProbeResponse{}, nil // All responses can be empty.
	}
	next := s.answers[method][0]
	s.answers[method] = s.answers[method][1:]
	if code, isError := next.(codes.Code); isError {
		return nil, status.Error(code, "scripted")
	}
	return next, nil
}

func TestRetries(t *testing.T) {
	ready := func(is bool) any { return &spec.ProbeResponse{Ready: wrapperspb.Bool(is)} }
	for name, test := range map[string]struct {
		answers       map[string][]any
		calls, failed string
	}{
		"starting": {
			map[string][]any{"Probe": {codes.FailedPrecondition, ready(false), ready(true)}},
			"Probe Probe Probe Stage Publish Unpublish Unstage", ""},
		"without Probe": {map[string][]any{"Probe": {codes.Unimplemented}}, "Probe Stage Publish Unpublish Unstage", ""},
		"busy": {
			map[string][]any{"Stage": {codes.Aborted}, "Publish": {codes.Unavailable}, "Unpublish": {codes.Unavailable}, "Unstage": {codes.Aborted}},
			"Probe Stage Stage Publish Publish Unpublish Unpublish Unstage Unstage", ""},
		"unknown volume": {
			map[string][]any{"Publish": {codes.NotFound}, "Unpublish": {codes.NotFound}, "Unstage": {codes.NotFound}},
			"Probe Stage Publish Unpublish Unstage", "NodePublishVolume: scripted (gRPC status 5)"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			work := t.TempDir()
			plugin := &Plugin{Type: "test", socket: filepath.Join(work, "s")}
			listener, err := net.Listen("unix", plugin.socket)
			if err != nil {
				t.Fatal(err)
			}
			script := &scriptedPlugin{answers: test.answers}
			server := grpc.NewServer(grpc.UnaryInterceptor(script.answer))
			spec.RegisterNodeServer(server, &csitest.Plugin{})
			spec.RegisterIdentityServer(server, spec.UnimplementedIdentityServer{})
			go server.Serve(listener)
			defer server.Stop()

			volume := plugin.Volume(work, "db")
			err = plugin.Publish(t.Context(), volume, &mesos.Volume_Source_CSIVolume_StaticProvisioning{
				VolumeCapability: &mesos.Volume_Source_CSIVolume_VolumeCapability{AccessMode: &mesos.Volume_Source_CSIVolume_VolumeCapability_AccessMode{
					Mode: mesos.Volume_Source_CSIVolume_VolumeCapability_AccessMode_SINGLE_NODE_WRITER.Enum()}}})
			if (err != nil) != (test.failed != "") || err != nil && !strings.Contains(err.Error(), test.failed) {
				t.Errorf("Publish returned %v, want %q", err, test.failed)
			}
			if err := plugin.Unpublish(t.Context(), volume); err != nil {
				t.Error(err)
			}
			script.mu.Lock()
			defer script.mu.Unlock()
			if got := strings.Join(script.calls, " "); got != test.calls {
				t.Errorf("calls: %s, want %s", got, test.calls)
			}
			if _, err := os.Stat(volume.Staging); err == nil {
				t.Error("the staging directory remains")
			}
		})
	}
}
