package definition

import (
	"slices"
	"testing"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// A one-off command replaces the command of a service, as with `docker compose run`.
func TestOneOffCommandAndEntrypoint(t *testing.T) {
	container := &pb.Container{Docker: &pb.Docker{Parameters: []*pb.Parameter{{Key: new("entrypoint"), Value: new("program")}}}}
	service := func(kept string) *pb.App {
		return &pb.App{Container: container, Args: []string{"-h", "db", "default"}, Labels: map[string]string{pb.EntrypointArgsLabel: kept}}
	}
	for name, c := range map[string]struct {
		app        *pb.App
		cmd        string
		args, want []string
		entrypoint bool
	}{
		"arguments":     {app: service("2"), args: []string{"own"}, want: []string{"-h", "db", "own"}, entrypoint: true},
		"no label":      {app: service(""), args: []string{"own"}, want: []string{"own"}, entrypoint: true},
		"large label":   {app: service("9"), args: []string{"own"}, want: []string{"-h", "db", "default", "own"}, entrypoint: true},
		"no command":    {app: service("2"), want: []string{"-h", "db", "default"}, entrypoint: true},
		"shell command": {app: service("2"), cmd: "id"},
		"own shell":     {app: &pb.App{Container: container, Cmd: new("serve")}, cmd: "id", entrypoint: true},
	} {
		got := ForCommand(c.app, c.cmd, c.args)
		if parameters := got.Container.Docker.Parameters; !slices.Equal(got.Args, c.want) || (len(parameters) > 0) != c.entrypoint {
			t.Errorf("%s: got the arguments %q and the parameters %v", name, got.Args, parameters)
		}
	}
}
