package node

import (
	"context"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"

	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/isolation/inside"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

var _ operator.ContainerAccess = containers{}

// inside returns a running container. The sandbox is that of its executor.
func (c containers) inside(ctx context.Context, id *mesos.ContainerID, sandbox string) (inside.Container, error) {
	pid, err := c.FirstProcess(ctx, id)
	if err != nil {
		return inside.Container{}, err
	}
	nested := ""
	for ; id.GetParent() != nil; id = id.Parent {
		nested = filepath.Join("containers", id.GetValue(), nested)
	}
	return inside.Container{PID: int(pid), Sandbox: sandbox, Nested: nested}, nil
}

func (c containers) Dial(ctx context.Context, id *mesos.ContainerID, port uint16) (net.Conn, error) {
	in, err := c.inside(ctx, id, "")
	if err != nil {
		return nil, err
	}
	return in.Dial(ctx, port)
}

func (c containers) SharesNetwork(ctx context.Context, id *mesos.ContainerID) (bool, error) {
	in, err := c.inside(ctx, id, "")
	if err != nil {
		return false, err
	}
	return in.SharesNetwork()
}

func (c containers) OpenFile(id *mesos.ContainerID, sandbox, path string) (*os.File, error) {
	in, err := c.inside(context.Background(), id, sandbox)
	if err != nil {
		return nil, err
	}
	return in.Open(path)
}

func (c containers) WriteFile(id *mesos.ContainerID, sandbox, path, name string, mode fs.FileMode, content io.Reader) error {
	in, err := c.inside(context.Background(), id, sandbox)
	if err != nil {
		return err
	}
	return in.Write(path, name, mode, content)
}
