package rights

import "testing"

func TestOnlySubmittersAndAdminsOpenHostTasks(t *testing.T) {
	owner := Owner{User: "ann", Group: "/lab/vision", Submitter: "token:ann"}
	for _, what := range []Action{AccessSandbox, LaunchNestedSession, AttachContainerOutput} {
		deployer := func(principal string, users map[string]string) Set {
			return append(Set{{Action: what.ACL, Groups: []string{"/lab"}}}, HostUsers(principal, users)...)
		}
		for name, who := range map[string]Set{
			"admin":                      nil,
			"submitter":                  deployer("token:ann", map[string]string{"/": "other", "/lab": "ann"}),
			"reader":                     WithoutHostTasks(),
			"other principal":            deployer("token:bob", map[string]string{"/lab": "ann"}),
			"same name without the user": deployer("token:ann", nil),
			"user in another group":      deployer("token:ann", map[string]string{"/shop": "ann"}),
		} {
			if got := who.MayFor(what, owner); got != (name == "admin" || name == "submitter") || !who.MayFor(ViewTask, owner) {
				t.Errorf("%s, %s: got %t", name, what.Name, got)
			}
		}
	}
}
