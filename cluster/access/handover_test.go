package access

import (
	"testing"
	"time"
)

// Another master turns a handover into the same login, once. A handover is no credential, and a login is no handover.
func TestHandover(t *testing.T) {
	master := func() *Logins { return NewLogins(nil, NewTokens([]byte("key"))) }
	former, leader := master(), master()
	login, expires, err := former.Issue(Principal{Name: "ann", Groups: []string{"ops"}})
	if err != nil {
		t.Fatal(err)
	}
	soon := time.Now().Add(CodeValidity)
	handover := former.handover(login, soon)
	if _, err := leader.Verify(handover); err == nil {
		t.Error("a handover authenticates")
	}
	if token, end := leader.TakeOver(handover); token != login || end.Unix() != expires.Unix() {
		t.Errorf("got %q until %v, want %q until %v", token, end, login, expires)
	}
	loggedOut := master()
	loggedOut.Revoke(login)
	for name, test := range map[string]struct {
		at       *Logins
		handover string
	}{
		"used":        {leader, handover},
		"login":       {master(), login},
		"expired":     {master(), former.handover(login, time.Now().Add(-time.Minute))},
		"logged out":  {loggedOut, handover},
		"another key": {NewLogins(nil, NewTokens([]byte("other"))), handover},
	} {
		if token, _ := test.at.TakeOver(test.handover); token != "" {
			t.Errorf("%s: accepted", name)
		}
	}
	if loggedOut.handover(login, soon) != "" || former.handover("", soon) != "" {
		t.Error("a browser without a login gets a handover")
	}
}
