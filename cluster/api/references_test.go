package api

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/apitest"
	"github.com/troupe-project/troupe/cluster/imagestore"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/service"
	"github.com/troupe-project/troupe/messages/trouble"
)

// While the references of a framework are missing, the master refuses what could harm its definitions, and names it as a problem.
func TestMissingReferencesBlockChanges(t *testing.T) {
	registrar := registrarWith(&local.Grantee{Principal: "ann", Grants: []*local.Grant{{Group: "/shop", Level: rights.Deployer.String()}}})
	known := access.NewCredentials(access.Credential{Principal: "ann", Secret: "s"}, access.Credential{Principal: "ops", Secret: "s"})
	all, grants, principals := []access.Authenticator{access.Basic{Credentials: known}}, &access.Store{Ask: registrar}, []string{"services"}
	guard := &access.Guard{
		Group: access.MasterEndpoints, Grants: &access.Grants{Credentials: known, Services: principals, Admins: []string{"ops"}},
		Authenticators: map[access.Realm][]access.Authenticator{access.ReadOnly: all, access.ReadWrite: all},
	}
	guard.Grants.Lead(grants)
	var m *Master
	m = NewMaster(MasterConfig{
		Access: guard, Grants: grants, ServicePrincipals: principals, Secrets: secretstore.New(registrar, secretstore.Protection{Transient: true}),
		Images: imagestore.Open(imagestore.Config{
			Dir: t.TempDir(), Address: apitest.Address, Masters: func(context.Context) ([]string, int) { return []string{apitest.Address}, 1 },
			Leadership: func(ctx context.Context) *imagestore.Leadership { return m.ImageLeadership(ctx) },
		}),
	})
	m.View().Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: leading()})
	pushImage(t, m, "shop/web")
	nightly := serviceFact(0, "nightly", service.Chronos)
	nightly.Connected = false
	for _, nightly.References = range []references.State{references.State_MISSING, references.State_COMPLETE} {
		changeFramework(m, nightly)
		isMissing := nightly.References == references.State_MISSING
		for _, test := range []struct {
			user, method, path, body string
			isBlocked                bool
		}{
			{"ann", http.MethodPut, "/secrets/shop/password", "a", isMissing},
			{"ops", http.MethodPut, "/secrets/shop/password", "b", false},
			{"ops", http.MethodPost, images.PrunePath, `{"below":"/"}`, isMissing},
		} {
			response := request(m, test.method, test.path, test.body, "Authorization", as(test.user))
			text := string(bodyOf(t, response))
			isRefused := response.StatusCode == http.StatusServiceUnavailable && strings.Contains(text, "the references of framework nightly are unknown")
			if isRefused != test.isBlocked || !isRefused && response.StatusCode != http.StatusOK {
				t.Errorf("%v, %+v: got %d %s", nightly.References, test, response.StatusCode, text)
			}
		}
		var listed trouble.Troubles
		if err := codec.UnmarshalJSON(bodyOf(t, request(m, http.MethodGet, "/trouble", "", "Authorization", as("ops"))), &listed); err != nil {
			t.Fatal(err)
		}
		if isMissing != slices.ContainsFunc(listed.Troubles, func(one *trouble.Trouble) bool {
			return one.Kind == "references_missing" && strings.Contains(one.Text, "framework nightly") && one.Next == "troupe why "+frameworkID(0).GetValue()
		}) {
			t.Errorf("%v: the problems are %v", nightly.References, listed.Troubles)
		}
		if isMissing {
			expectDeletion(t, m, "", http.StatusConflict)
		}
	}

	// A disconnected framework keeps the secrets that it has published.
	m.View().Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{{Fact: &local.MasterFact_References{References: &local.ReferencesChanged{
		FrameworkId: frameworkID(0).GetValue(),
		Group:       &references.Group{Name: "/shop", Definitions: []*references.Definition{{Kind: "job", Id: "dump", Secrets: []string{"shop/password"}}}},
	}}}}})
	expectDeletion(t, m, "", http.StatusConflict)
	expectDeletion(t, m, "?force=true", http.StatusOK)
}

func expectDeletion(t *testing.T, m *Master, query string, want int) {
	t.Helper()
	if response := request(m, http.MethodDelete, "/secrets/shop/password"+query, "", "Authorization", as("ops")); response.StatusCode != want {
		t.Errorf("the deletion of a secret with the query %q: got %d %s, want %d", query, response.StatusCode, bodyOf(t, response), want)
	}
}

// pushImage stores an image without layers.
func pushImage(t *testing.T, m *Master, repository string) {
	t.Helper()
	const config, media = `{"os":"linux","architecture":"amd64","rootfs":{"type":"layers"}}`, "application/vnd.oci.image.manifest.v1+json"
	digest := fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(config)))
	manifest := fmt.Sprintf(`{"schemaVersion":2,"mediaType":%q,"layers":[],"config":{"mediaType":"application/vnd.oci.image.config.v1+json","digest":%q,"size":%d}}`,
		media, digest, len(config))
	for _, step := range [][3]string{{http.MethodPost, "/blobs/uploads/?digest=" + digest, config}, {http.MethodPut, "/manifests/1", manifest}} {
		response := request(m, step[0], "/v2/"+repository+step[1], step[2], "Authorization", as("ops"), "Content-Type", media)
		if response.StatusCode != http.StatusCreated {
			t.Fatalf("%s: got %d %s", step[1], response.StatusCode, bodyOf(t, response))
		}
	}
}
