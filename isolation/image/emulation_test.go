package image

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// The pull of an image for another processor fails, unless containers have an emulator for it.
func TestImageForAnotherPlatform(t *testing.T) {
	former := interpreters
	interpreters = t.TempDir()
	t.Cleanup(func() { interpreters = former })
	foreign := imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("a", "1")))
	config, err := foreign.ConfigFile()
	if err == nil {
		config.Architecture = "s390x"
		foreign, err = mutate.ConfigFile(foreign, config)
	}
	if err != nil {
		t.Fatal(err)
	}
	registry := imagetest.Serve(t, nil)
	registry.Push("foreign", foreign)
	const s390x, riscv64 = "7f454c4602020100000000000000000000020016", "7f454c460201010000000000000000000200f300"
	entry := func(state, flags, magic string) string {
		return state + "\ninterpreter /usr/bin/qemu\nflags: " + flags + "\noffset 0\nmagic " + magic + "\n"
	}
	for entry, works := range map[string]bool{
		entry("enabled", "POF", s390x): true, entry("disabled", "POF", s390x): false, entry("enabled", "", s390x): false, entry("enabled", "F", riscv64): false,
	} {
		if err := os.WriteFile(filepath.Join(interpreters, "qemu"), []byte(entry), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := open(t, Options{Registry: registry.URL}).MakeRoot(t.Context(), id("c"), MainRoot, docker("foreign"), nil)
		isRefused := err != nil && strings.Contains(err.Error(), "is for linux/s390x, but this host is "+platform.String())
		if works && err != nil || !works && !isRefused {
			t.Errorf("with %q: error %v", entry, err)
		}
	}
}
