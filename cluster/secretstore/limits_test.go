package secretstore

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/rights"
)

func TestGroupLeavesRoomForOthers(t *testing.T) {
	s := lead(t, statestore.NewMemory(), Protection{File: keyFile(t, "a")})
	who := rights.Levels(map[string]rights.Level{"/shop": rights.Deployer, "/blog": rights.Deployer})
	store := func(name string, letter byte, size int) error {
		_, err := s.Set(t.Context(), who, name, bytes.Repeat([]byte{letter}, size), "ci")
		return err
	}
	for _, test := range []struct {
		group        string
		size, number int
	}{{"shop", MaxValueBytes, 31}, {"blog", 1, maxSecretsOfGroup}} {
		for n := range test.number {
			if err := store(fmt.Sprintf("%s/eu/%d", test.group, n), 'a', test.size); err != nil {
				t.Fatal(err)
			}
		}
		if err := store(test.group+"/another", 'a', test.size); err == nil || !strings.Contains(err.Error(), "the group /"+test.group) {
			t.Errorf("a secret over the limit of /%s: %v", test.group, err)
		}
		if err := store(test.group+"/eu/0", 'b', test.size); err != nil {
			t.Errorf("a new value in a full group: %v", err)
		}
	}
	set(t, s, "shop/of-an-admin", strings.Repeat("a", MaxValueBytes))
}
