package openid

import (
	"testing"
	"time"
)

// The signature of an ID token can be changed so that it remains valid, for example in the unused bits of its last
// character.
func TestIDTokenWithOtherSignatureIsUsedOnce(t *testing.T) {
	p, expires := New("https://issuer.example", "troupe", "", ""), time.Now().Add(time.Hour)
	for i, token := range []string{"header.ann.signatureA", "header.ann.signatureB", "header.bob.signatureA"} {
		if got, want := p.UseOnce(token, expires), i != 1; got != want {
			t.Errorf("%s is used for the first time: %v, want %v", token, got, want)
		}
	}
}
