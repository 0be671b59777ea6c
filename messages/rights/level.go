package rights

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/pattern"
)

// Level is what a principal may do in a group of Marathon and in its subgroups. Each level includes the lower ones.
type Level int

// The levels.
const (
	// None sees nothing of the group.
	None Level = iota
	// Viewer sees definitions without the values of variables and files, tasks, logs, usage, and the names of secrets.
	Viewer
	// Deployer also changes confined apps and jobs, secrets and volumes, and runs commands in tasks.
	Deployer
	// Admin also manages grants and tokens. In the group /, it may do everything.
	Admin
)

// ConfinedLabel is the label, with the value true, of tasks that can't become root on their host.
const ConfinedLabel = "troupe.confined"

var levelNames = [...]string{"none", "viewer", "deployer", "admin"}

// String returns the name of the level in commands and files.
func (l Level) String() string { return levelNames[l] }

// ParseLevel returns the level that can be granted with this name.
func ParseLevel(name string) (Level, error) {
	if level := Level(slices.Index(levelNames[:], name)); level > None {
		return level, nil
	}
	return None, fmt.Errorf("unknown level %q: expected viewer, deployer or admin", name)
}

// MarshalText implements encoding.TextMarshaler.
func (l Level) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. It also accepts none.
func (l *Level) UnmarshalText(name []byte) (err error) {
	if *l = None; string(name) != None.String() {
		*l, err = ParseLevel(string(name))
	}
	return err
}

// longestName is the maximum length of a principal or a group in a grant.
const longestName = 200

var groupID = pattern.Of(`^(/|(/[a-z0-9]([a-z0-9.-]*[a-z0-9])?)+)$`)

// CheckGrant returns an error if the principal or the group of a grant is malformed.
func CheckGrant(principal, group string) error {
	switch name := strings.TrimPrefix(strings.TrimPrefix(principal, "group:"), "token:"); {
	case name == "" || name != strings.TrimSpace(name) || len(principal) > longestName || strings.ContainsFunc(name, unicode.IsControl) || !utf8.ValidString(name):
		return fmt.Errorf("invalid principal %.60q: expected a user, group:NAME or token:NAME with at most %d characters", principal, longestName)
	case len(group) > longestName || !groupID().MatchString(group):
		return fmt.Errorf("invalid group %.60q: expected a path such as /shop, with at most %d lowercase letters, digits, hyphens and dots", group, longestName)
	}
	return nil
}

// action returns the entry of a Set that lists the groups with this level or a higher one.
func (l Level) action() Action { return Action{ACL: l.String()} }

// Levels returns the permissions of a principal that has these levels, by the IDs of groups.
//
//	who := rights.Levels(map[string]rights.Level{"/shop": rights.Deployer})
//	who.Level("/shop/eu/web") // Deployer
//	who.Level("/shop2")       // None
func Levels(byGroup map[string]Level) (set Set) {
	for level := byGroup["/"] + 1; level <= Admin; level++ {
		entry := &local.Rights{Action: level.String()}
		for group, has := range byGroup { // any order: they are sorted below
			if has >= level {
				entry.Groups = append(entry.Groups, group)
			}
		}
		slices.Sort(entry.Groups)
		set = append(set, entry)
	}
	return set
}

// Level returns the level for a group, or for an object whose absolute ID is a path in its group, such as an app. An
// object without a group has the ID /.
func (s Set) Level(id string) Level {
	level := None
	for level < Admin && s.MayIn((level+1).action(), "", id) {
		level++
	}
	return level
}

// Require returns an error for a response with status 403 unless the user has at least this level for the ID.
func (s Set) Require(level Level, id string) error {
	if s.Level(id) >= level {
		return nil
	}
	// It begins with a capital letter, like all errors for clients of Mesos.
	return fmt.Errorf("%s: this requires the level %s for %s. An admin grants it with `troupe access grant`", "Not authorized", level, id)
}

// Confines reports whether the user's changes in a group must be confined. A viewer makes none, and gets the plan of an
// admin of /.
func (s Set) Confines(group string) bool { return s.Level("/") < Admin && s.Level(group) >= Deployer }

// Groups returns the sorted groups in which the user has at least this level. Their subgroups are not listed.
func (s Set) Groups(level Level) []string {
	if s.Level("/") >= level {
		return []string{"/"}
	}
	var groups []string
	for _, one := range s {
		if one.Action == level.String() {
			groups = append(groups, one.Groups...)
		}
	}
	slices.Sort(groups)
	return slices.DeleteFunc(slices.Compact(groups), func(group string) bool {
		return s.Level(group) < level || s.Level(parent(group)) >= level
	})
}

// covers reports whether the sorted groups contain an ID or a group above it.
func covers(groups []string, id string) bool {
	if len(groups) == 0 || !strings.HasPrefix(id, "/") {
		return false
	}
	for ; ; id = parent(id) {
		if _, found := slices.BinarySearch(groups, id); found || id == "/" {
			return found
		}
	}
}

func parent(id string) string { return id[:max(1, strings.LastIndexByte(id, '/'))] }

// CallerOf returns the field `caller` of a request to Marathon or Chronos. It is nil for other messages, and for
// requests that may do everything without a principal.
func CallerOf(message any) *local.Caller {
	if request, has := message.(interface{ GetCaller() *local.Caller }); has {
		return request.GetCaller()
	}
	return nil
}
