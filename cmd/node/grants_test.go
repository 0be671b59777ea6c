package node

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/loopback"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
)

// startClosed starts a master that knows the credentials of a service and of a user.
func startClosed(t *testing.T, workDir, self string, members ...string) *Node {
	known := access.NewCredentials(access.Credential{Principal: "service", Secret: "secret"}, access.Credential{Principal: "ann", Secret: "secret"})
	accepted := []access.Authenticator{access.Basic{Credentials: known}}
	return startBrittle(t, MasterOptions{Place: Place{Bind: self}, WorkDir: workDir, ServicePrincipals: []string{"service"}, Quorum: &Quorum{Members: members, Self: self}, API: API{Access: &access.Guard{
		Group: access.MasterEndpoints, Grants: &access.Grants{Credentials: known, Services: []string{"service"}},
		Authenticators: map[access.Realm][]access.Authenticator{access.ReadOnly: accepted, access.ReadWrite: accepted},
	}}})
}

func statusFor(t *testing.T, principal, method, address, path, body string) int {
	t.Helper()
	request, _ := http.NewRequest(method, "http://"+address+path, strings.NewReader(body))
	request.Close = true
	request.SetBasicAuth(principal, "secret")
	response, err := http.DefaultTransport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	return response.StatusCode
}

func twoAddresses(t *testing.T) []string {
	port, err := loopback.FreePorts(2)
	if err != nil {
		t.Fatal(err)
	}
	return []string{fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+1)}
}

// A master without a leader starts with any record, and refuses users.
func TestRecordOfGrants(t *testing.T) {
	stored, err := os.ReadFile("testdata/grants/format1/" + access.RecordFile)
	if err != nil {
		t.Fatal(err)
	}
	for _, content := range []string{string(stored), "", "{", `{"format":2}`} {
		members, dir := twoAddresses(t), processtest.TempDir(t)
		if content != "" { // Version 0.1.0 has no record.
			if err := os.WriteFile(filepath.Join(dir, access.RecordFile), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		startClosed(t, dir, members[0], members...)
		read, change := statusFor(t, "ann", http.MethodGet, members[0], "/metrics/snapshot", ""), statusFor(t, "ann", http.MethodPost, members[0], "/quorum/restore", "")
		if read != http.StatusServiceUnavailable || change != http.StatusServiceUnavailable {
			t.Errorf("with the record %q: status %d for a read, %d for a change", content, read, change)
		}
	}
}

// The store of an ended term can't reach the registrar that has the same name in a later one.
func TestGrantsAreFencedByTheTerm(t *testing.T) {
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	earlier := &term{node: master}
	store := master.front.openGrants(earlier)
	if _, err := store.Ask(t.Context(), &local.ListGrantees{}); err != nil {
		t.Fatal(err)
	}
	earlier.end()
	if _, err := store.Ask(t.Context(), &local.ListGrantees{}); err == nil {
		t.Error("the store has reached the registrar after its term")
	}
}

// Each master learns the stored revocations of the other, whichever of them leads. Only services may add any.
func TestMastersExchangeRevocations(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	sample, err := os.ReadFile("testdata/grants/revocations/" + access.RecordFile)
	if err != nil {
		t.Fatal(err)
	}
	members, dirs := twoAddresses(t), []string{processtest.TempDir(t), processtest.TempDir(t)}
	for i, content := range []string{string(sample), `{"format":1,"enforced":true,"revocations":[{"principal":"group:dev","time":1,"deleted":true}]}`} {
		if err := os.WriteFile(filepath.Join(dirs[i], access.RecordFile), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		startClosed(t, dirs[i], members[i], members...)
	}
	for _, dir := range dirs {
		hosttest.Eventually(t, "the master records all revocations", func() error {
			record, err := access.ReadRecord(dir)
			ann := record.Revocations.Apply(&local.Grantee{Principal: "ann", Grants: []*local.Grant{{Group: "/shop", Level: "admin"}}})
			if len(ann.Grants) != 1 || ann.Grants[0].Level != "viewer" || record.Revocations.Apply(&local.Grantee{Principal: "group:dev"}) != nil ||
				record.Revocations.Apply(&local.Grantee{Principal: "token:ci", Token: &local.AccessToken{Digest: []byte("ci")}}) != nil {
				return fmt.Errorf("%v, %v", record, err)
			}
			return nil
		})
	}
	if status := statusFor(t, "ann", http.MethodPost, members[0], access.RevocationsPath, "[]"); status == http.StatusOK {
		t.Error("a user can add revocations")
	}
}
