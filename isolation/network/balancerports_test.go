package network

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestBalancerPorts(t *testing.T) {
	const table = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 00000000:0016 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 11 1 0 100 0 0 10 0
   1: 00000000:22B3 00000000:0000 0A 00000000:00000000 00:00000000 00000000   998        0 12 1 0 100 0 0 10 0
   2: 00000000:01BB 00000000:0000 0A 00000000:00000000 00:00000000 00000000   998        0 13 1 0 100 0 0 10 0
   3: 00000000:7918 00000000:0000 0A 00000000:00000000 00:00000000 00000000  1000        0 14 1 0 100 0 0 10 0
   4: 0100007F:9C40 0100007F:7918 01 00000000:00000000 00:00000000 00000000   998        0 15 1 0 100 0 0 10 0
`
	path := filepath.Join(t.TempDir(), "tcp")
	if err := os.WriteFile(path, []byte(table), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, want := balancerPorts(path, path+"6"), []uint16{80, 443, 8883}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
