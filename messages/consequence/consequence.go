// Package consequence lets a server refuse a harmful change until its client accepts the harm.
//
// The server plans the change with the code that makes it, and compares the consequences with those that the request accepts:
//
//	if missing := acceptance.Missing(planned); missing != nil {
//		return refuse(missing)
//	}
//
// The refusal has the status 409, the code calls.CodeUnaccepted, and the JSON members message and consequences. The client asks its
// user, and repeats the request with the keys in the header calls.AcceptHeader. The server then plans again, so the client never
// accepts a consequence that has arisen in between.
//
// A consequence is a side effect on data or access. What the request itself describes, such as a removed port, is none. A missing
// permission is never a consequence.
package consequence

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// The kinds of consequences.
const (
	// DeleteData means that files are deleted permanently.
	DeleteData = "delete-data"
	// LeaveData means that files stay where they are, but their app no longer sees them.
	LeaveData = "leave-data"
	// SecondWriter means that several programs write to the same files.
	SecondWriter = "second-writer"
	// RevertImage means that a rollback runs an earlier image on files that a later one may have converted.
	RevertImage = "revert-image"
	// RestoreFailed means that a rollback restores a version that has failed.
	RestoreFailed = "restore-failed"
	// LoseMajority means that a replicated database may lose writes or stay down.
	LoseMajority = "lose-majority"
	// LoseAccess means that a user can no longer use the cluster.
	LoseAccess = "lose-access"
	// ClosePort means that machines outside the cluster no longer reach a port of an app.
	ClosePort = "close-port"
	// ExposeSecret means that a password is stored in plain text.
	ExposeSecret = "expose-secret"
	// DropOverride means that a project loses the settings of a file that its command doesn't name.
	DropOverride = "drop-override"
)

// Kinds lists all kinds.
var Kinds = []string{
	DeleteData, LeaveData, SecondWriter, RevertImage, RestoreFailed, LoseMajority, LoseAccess, ClosePort, ExposeSecret, DropOverride,
}

// New returns a consequence with a formatted text.
func New(kind, subject, format string, args ...any) *Consequence {
	return &Consequence{Kind: kind, Subject: subject, Text: fmt.Sprintf(format, args...)}
}

// Key returns KIND:SUBJECT, by which a request accepts the consequence.
func (c *Consequence) Key() string { return c.Kind + ":" + c.Subject }

// Keys returns the keys of consequences, sorted and without duplicates.
func Keys(all []*Consequence) (keys []string) {
	for _, c := range all {
		keys = append(keys, c.Key())
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// CheckKey returns an error unless a key has a known kind and a subject.
func CheckKey(key string) error {
	if kind, subject, _ := strings.Cut(key, ":"); subject == "" || !slices.Contains(Kinds, kind) {
		return fmt.Errorf("expected KIND:SUBJECT with one of the kinds %s; got %q", strings.Join(Kinds, ", "), key)
	}
	return nil
}

// Missing returns the consequences that aren't accepted. A nil Acceptance accepts none.
func (a *Acceptance) Missing(all []*Consequence) (missing []*Consequence) {
	for _, c := range all {
		if !slices.Contains(a.GetKeys(), c.Key()) {
			missing = append(missing, c)
		}
	}
	return missing
}

// Forced returns the acceptance of a forced rollback. It also contains the consequences of rollbacks that delete no files.
func (a *Acceptance) Forced(all []*Consequence) *Acceptance {
	forced := &Acceptance{Keys: slices.Clone(a.GetKeys())}
	for _, c := range all {
		if c.Kind == LeaveData || c.Kind == SecondWriter || c.Kind == RevertImage || c.Kind == RestoreFailed {
			forced.Keys = append(forced.Keys, c.Key())
		}
	}
	return forced
}

// None is the header of a request that accepts nothing. Proxies may drop an empty header.
const None = "none"

// Header returns the value of calls.AcceptHeader: the percent-encoded keys, separated by commas.
func (a *Acceptance) Header() string {
	if len(a.GetKeys()) == 0 {
		return None
	}
	var escaped []string
	for _, key := range a.Keys {
		escaped = append(escaped, escape(key))
	}
	return strings.Join(escaped, ",")
}

// escape keeps slashes and colons, so that people can read and type the usual keys.
func escape(key string) string { return strings.ReplaceAll(url.PathEscape(key), "%2F", "/") }

// ParseHeader reads the values of calls.AcceptHeader. It ignores invalid keys, which accept nothing.
func ParseHeader(values []string) *Acceptance {
	a := &Acceptance{}
	for escaped := range strings.SplitSeq(strings.Join(values, ","), ",") {
		if key, err := url.PathUnescape(strings.TrimSpace(escaped)); err == nil && CheckKey(key) == nil {
			a.Keys = append(a.Keys, strings.ToValidUTF8(key, "?"))
		}
	}
	return a
}

// Explain returns the message of a refusal, for clients that show only that.
func Explain(missing []*Consequence) string {
	var texts []string
	for _, c := range missing {
		texts = append(texts, c.Text)
	}
	return "Nothing was changed, because the request doesn't accept its consequences: " + strings.Join(texts, ". ") +
		". To accept them, use a current version of troupe, or send the header Troupe-Accept: " + (&Acceptance{Keys: Keys(missing)}).Header()
}
