package start

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestGarbageCollectionSettings(t *testing.T) {
	if os.Getenv("TEST_START") == "" {
		for wanted, collected := range map[string]bool{"": true, "20": true, "off": false} {
			command := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
			command.Env = append(os.Environ(), "TEST_START=1", "GODEBUG=gctrace=1")
			if wanted != "" {
				command.Env = append(command.Env, "GOGC="+wanted)
			}
			output, err := command.CombinedOutput()
			if err != nil || strings.Contains(string(output), "gc 1 @") != collected {
				t.Errorf("GOGC=%s: %v\n%s", wanted, err, output)
			}
		}
		return
	}
	CollectGarbage()
	for range 100 {
		garbageOfTests = make([]byte, 1<<20)
	}
}

var garbageOfTests []byte
