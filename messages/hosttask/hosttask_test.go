package hosttask

import (
	"maps"
	"os"
	"testing"
)

func TestOnlyTheKeyOfTheSubmitterOpensAnEnvironment(t *testing.T) {
	key, want := Key([]byte("secret"), "ann"), map[string]string{"WORD": "it's\na=b"}
	sealed, err := Seal(key, want)
	if err != nil {
		t.Fatal(err)
	}
	stored, err := os.ReadFile("testdata/format1")
	if err != nil {
		t.Fatal(err, sealed)
	}
	for _, text := range []string{sealed, string(stored)} {
		if got, err := Open(key, text); err != nil || !maps.Equal(got, want) {
			t.Errorf("got %v, %v", got, err)
		}
	}
	for _, text := range []string{sealed, "", "1:", "2:AAAA"} {
		if got, err := Open(Key([]byte("secret"), "bob"), text); err == nil {
			t.Errorf("%q: got %v", text, got)
		}
	}
}

func TestOnlyOrdinaryUsersAreAccepted(t *testing.T) {
	for name, want := range map[string]bool{"ann": true, "ann@example.com": true, "root": false, "0": false, "": false, "ann:root": false} {
		if err := CheckUser(name); (err == nil) != want {
			t.Errorf("%q: %v", name, err)
		}
	}
	for uid, want := range map[uint32]bool{0: false, 999: false, 1000: true, 65534: false, 200000: true} {
		if err := CheckAccount("ann", uid, []string{"users"}); (err == nil) != want {
			t.Errorf("%d: %v", uid, err)
		}
	}
	for _, group := range []string{"troupe", "docker", "sudo"} {
		if CheckAccount("ann", 1000, []string{"users", group}) == nil {
			t.Errorf("a member of %s is accepted", group)
		}
	}
}
