package program

import (
	"fmt"
	"slices"
	"strings"
)

// foreignCommands contains the names that other tools use for common actions, with the commands here.
var foreignCommands = []struct {
	names    []string
	commands []string
}{
	{[]string{"deploy"}, []string{"apply", "app run"}},
	{[]string{"run", "create", "start"}, []string{"app run", "execute"}},
	{[]string{"domain", "domains", "routes", "ingress"}, []string{"app show", "app update --domain"}},
	{[]string{"get", "ls", "list", "status", "services"}, []string{"app list", "tasks", "agents"}},
	{[]string{"scale"}, []string{"app scale"}},
	{[]string{"restart"}, []string{"app restart"}},
	{[]string{"stop", "delete", "rm"}, []string{"app delete", "job delete", "kill"}},
	{[]string{"describe", "inspect"}, []string{"app show", "why"}},
	{[]string{"node", "nodes", "servers"}, []string{"host list", "agents"}},
	{[]string{"cordon"}, []string{"deactivate"}},
	{[]string{"uncordon"}, []string{"reactivate"}},
	{[]string{"pods", "alloc", "containers"}, []string{"tasks"}},
	{[]string{"rollback", "rollout", "revert", "undo"}, []string{"app rollback", "app versions"}},
	{[]string{"cronjob", "periodic"}, []string{"job list", "job add"}},
	{[]string{"up"}, []string{"apply", "local"}},
	{[]string{"down"}, []string{"app delete"}},
	{[]string{"server"}, []string{"master"}},
	{[]string{"client"}, []string{"agent"}},
	{[]string{"diff"}, []string{"plan"}},
	{[]string{"validate", "fmt"}, []string{"plan --offline"}},
	{[]string{"upgrade"}, []string{"host upgrade"}},
	{[]string{"user", "users"}, []string{"invite --client", "access grant", "revoke"}},
	{[]string{"registry"}, []string{"secret set --registry", "image list"}},
	{[]string{"port-forward", "proxy", "tunnel"}, []string{"forward"}},
}

// foreignCommand returns an error that names the commands for an action of another tool; nil if the name is unknown.
// None of them is run, because they can do more than the user expects.
func foreignCommand(name string) error {
	for _, foreign := range foreignCommands {
		if slices.Contains(foreign.names, name) {
			quoted := make([]string, len(foreign.commands))
			for i, command := range foreign.commands {
				quoted[i] = "`troupe " + command + "`"
			}
			return fmt.Errorf("there is no command %s; use %s", name, strings.Join(quoted, " or "))
		}
	}
	return nil
}
