package daemon

import (
	"slices"
	"testing"

	"github.com/troupe-project/troupe/messages/local"
)

func TestTokenCreators(t *testing.T) {
	digests := [][]byte{[]byte("digest")}
	hosts := []*local.JoinedHost{{Name: "host2"}, {Name: "ci", Tokens: digests}, {Name: "reused", Tokens: digests}}
	want := []string{"root@host2.troupe", "root@ci.troupe", "token:ci", "root@reused.troupe"}
	if got := tokenCreators(hosts, []string{"reused"}); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
