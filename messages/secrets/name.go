package secrets

import (
	"fmt"
	"path"
	"strings"
)

// The name of a stored secret is a path, such as shop/db. All of it except the last part is its group.

// longestName leaves room for a domain name below a prefix.
const longestName = 300

// Name returns the name of the stored secret that a definition's source refers to. As in DC/OS, a slash at the beginning
// is optional.
func Name(source string) string { return strings.TrimPrefix(source, "/") }

// CheckName returns an error unless the masters can store a secret with this name.
func CheckName(name string) error {
	if len(name) > longestName {
		return fmt.Errorf("the name of a secret has %d characters, over the limit of %d", len(name), longestName)
	}
	for part := range strings.SplitSeq(name, "/") {
		if strings.Trim(part, ".") == "" || strings.ContainsFunc(part, isForbidden) {
			return fmt.Errorf("invalid name of a secret %q: expected a group and a name of letters, digits, '.', '_' and '-', such as shop/db", name)
		}
	}
	return nil
}

func isForbidden(c rune) bool {
	return !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '.' || c == '_' || c == '-')
}

// IsInternal reports whether a secret belongs to a service of the cluster, like the keys below .acme/. Users and tasks
// don't get it.
func IsInternal(name string) bool { return strings.HasPrefix(name, ".") }

// Owner returns the ID of a secret's group: /shop for shop/db, and / for a name without a group.
func Owner(name string) string { return path.Dir("/" + name) }

// CheckScope returns an error unless all apps and jobs of a group may use the stored secret with this source.
func CheckScope(source, group string, confined bool) error {
	return User{Group: group, Confined: confined}.Check(source)
}

func checkGroup(name, group string, confined bool) error {
	if err := CheckName(name); err != nil {
		return err
	}
	switch owner := Owner(name); {
	case IsInternal(name):
		return fmt.Errorf("the secret %s belongs to a service of the cluster", name)
	case owner == "/" && confined:
		return fmt.Errorf("the secret %s has no group, so it is only for unconfined apps and jobs; use a name such as %s", name, Name(path.Join(group, name)))
	case owner != "/" && !strings.HasPrefix(group+"/", owner+"/"):
		return fmt.Errorf("the secret %s is only for apps and jobs in %s; use a name such as %s", name, owner, Name(path.Join(group, path.Base(name))))
	}
	return nil
}
