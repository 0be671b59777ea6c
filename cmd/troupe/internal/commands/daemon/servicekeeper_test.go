package daemon

import (
	"bytes"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
)

// Masters without a built-in quorum can't store Marathon's state. It then uses a directory and logs this. With a
// configured or existing storage, the masters aren't asked.
func TestMarathonStateStorage(t *testing.T) {
	alone, err := node.StartMaster(t.Context(), node.DefaultMaster())
	if err != nil {
		t.Fatal(err)
	}
	defer alone.Stop()
	used := t.TempDir()
	if err := statestore.EditFile(used, func(statestore.Store) error { return nil }); err != nil {
		t.Fatal(err)
	}
	const nobody = "127.0.0.1:1" // Requests to this address would wait.
	for name, test := range map[string]struct {
		args   []string
		folder string
		says   string
	}{
		"masters that keep nothing": {[]string{"--master=" + alone.Address() + "," + alone.Address()}, t.TempDir(), "the masters can't store state of frameworks"},
		"a folder in use":           {[]string{"--master=" + nobody + "," + nobody}, used, "this must be the only instance"},
		"a folder that was given":   {[]string{"--master=" + nobody + "," + nobody, "--work_dir=" + t.TempDir()}, "", ""},
		"ZooKeeper":                 {[]string{"--master=" + nobody + "," + nobody, "--zk=zk://" + nobody + "/marathon"}, "", ""},
		"one master":                {[]string{"--master=" + nobody}, t.TempDir(), ""},
	} {
		t.Run(name, func(t *testing.T) {
			set := flags.On(pflag.NewFlagSet("marathon", pflag.ContinueOnError))
			f := newMarathonFlags(set)
			if err := set.Parse(append(test.args, "--http_address=127.0.0.1", "--http_port=0")); err != nil {
				t.Fatal(err)
			}
			if test.folder != "" {
				f.options.StateDir = test.folder
			}
			var said bytes.Buffer
			s, err := f.begin(zerolog.New(&said), "via")
			if err != nil {
				t.Fatal(err)
			}
			defer s.close()
			if err := s.findKeeper(t.Context()); err != nil {
				t.Fatal(err)
			}
			if s.instance != nil && s.instance.ByMasters {
				t.Error("its state is stored by the masters")
			}
			if text := said.String(); !strings.Contains(text, test.says) || test.says == "" && text != "" {
				t.Errorf("it says %s", text)
			}
		})
	}
}
