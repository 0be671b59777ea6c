package access_test

import (
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/internal/reload"
)

// TestReloadKeys changes the key for tokens and an agent's credential while they are in use. An invalid file
// changes nothing.
func TestReloadKeys(t *testing.T) {
	defer func(usual time.Duration) { reload.Interval = usual }(reload.Interval)
	reload.Interval = 0
	replace := func(path, content string) {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	key := write(t, "old", 0o600)
	tokens, err := access.ReadTokens(key, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	former, err := tokens.ForExecutor("f", "e", "c")
	if err != nil {
		t.Fatal(err)
	}
	isTaken := func(token string) bool {
		r := httptest.NewRequest("GET", "/", nil)
		r.Header.Set("Authorization", "Bearer "+token)
		_, err := tokens.Authenticate(r)
		return err == nil
	}
	replace(key, "")
	if !isTaken(former) {
		t.Error("an empty file replaced the key")
	}
	replace(key, "newer")
	if isTaken(former) {
		t.Error("the former key is still accepted")
	}
	if latter, err := tokens.ForExecutor("f", "e", "c"); err != nil || !isTaken(latter) {
		t.Errorf("the new key is rejected: %v", err)
	}

	own := write(t, "agent old", 0o600)
	prover, err := access.ReadProver(own, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	known := access.NewCredentials(access.Credential{Principal: "agent", Secret: "newer"})
	isKnown := func() bool {
		first, proof := prover.Begin()
		challenge, examination, err := known.Examine(first)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := proof.Answer(challenge)
		if err != nil {
			t.Fatal(err)
		}
		who, _ := examination.Judge(answer)
		return who.Name == "agent"
	}
	if isKnown() {
		t.Error("the former credential is still accepted")
	}
	replace(own, "agent newer")
	if !isKnown() {
		t.Error("the new credential is rejected")
	}
}
