// Package imageaccess decides which images confined containers may use, and where their pulls may connect. The built-in
// engine and the Docker engine share it.
//
//	err := registries.Check(ctx, host)         // before each use of an image
//	_, err = ledger.Admit(ctx, use)            // before the use of a stored image
//	err = ledger.Pulled(ctx, use)              // after each pull, also for unconfined containers
//
// A stored image gives a confined container nothing that the credentials of its group couldn't have pulled. The ledger remembers
// the registry's consent, so that containers also start while the registry is down, or after a renewed login has expired.
package imageaccess

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/egress"
	"github.com/troupe-project/troupe/messages/images"
)

// LoginAdvice ends the error about a registry that demands credentials.
func LoginAdvice(registry string) string {
	return "for a private image, run `troupe secret set GROUP/pull --registry=" + registry + " --user=USER`, and apply the Compose file again, or name that secret in pullConfig"
}

// AgentLogin stands for the agent's own credentials, which all groups share. A helper can return other ones each time.
const AgentLogin = "agent"

// Use is the use of a stored image by a container.
type Use struct {
	// Image is the full name, and ID identifies the stored content.
	Image, ID string
	// Group is that of a confined container; empty for others.
	Group string
	// Login identifies the container's credentials for the registry; empty: it has none.
	Login string
	// Ask returns nil if the registry provides the image, with the container's credentials or anonymously.
	Ask func(ctx context.Context, anonymous bool) error
}

// Ledger remembers for whom registries have provided the stored images. Its methods are safe for concurrent use. It is
// only a cache: without an entry, the registry is asked again.
type Ledger struct {
	// Dir contains a file for each image. It is created if necessary.
	Dir string
	mu  sync.Mutex
}

const (
	// entryFormat is the number of the format of entry.
	entryFormat = 1
	// maxLogins is the number of credentials that are remembered for an image.
	maxLogins  = 100
	askTimeout = 10 * time.Second
)

// entry contains what is known about an image.
type entry struct {
	Format int `json:"format"`
	// ID is the content to which Public and Logins apply.
	ID     string `json:"id,omitempty"`
	Public bool   `json:"public,omitempty"`
	// Logins are digests of accepted credentials, oldest first.
	Logins []string `json:"logins,omitempty"`
	Salt   string   `json:"salt,omitempty"`
	// Inherited contains the groups that ran the image under a version without a ledger. They may use it until the registry
	// decides.
	Inherited []string `json:"inherited,omitempty"`
}

func (e *entry) digest(login string) string {
	mac := hmac.New(sha256.New, []byte(e.Salt))
	mac.Write([]byte(login))
	return fmt.Sprintf("%x", mac.Sum(nil))
}

func (e *entry) allows(use Use) bool {
	isAccepted := func(login string) bool { return slices.Contains(e.Logins, e.digest(login)) }
	return e.ID == use.ID && (e.Public || isAccepted(use.Login) || isAccepted(use.groupLogin()))
}

// groupLogin stands for all logins of the container's group. It is Login unless the container is confined and has its own one.
func (use Use) groupLogin() string {
	if use.Group == "" || use.Login == "" || use.Login == AgentLogin {
		return use.Login
	}
	return "group " + use.Group
}

// accept records that the registry has provided the content with this ID for a login.
func (e *entry) accept(id, login string) {
	if e.ID != id {
		e.ID, e.Public, e.Logins, e.Salt = id, false, nil, rand.Text()
	}
	if login == "" {
		e.Public = true
	} else if digest := e.digest(login); !slices.Contains(e.Logins, digest) {
		e.Logins = append(e.Logins[max(0, len(e.Logins)+1-maxLogins):], digest)
	}
}

func (l *Ledger) path(image string) string {
	return filepath.Join(l.Dir, fmt.Sprintf("%x", sha256.Sum256([]byte(image))))
}

func (l *Ledger) read(image string) *entry { return readEntry(l.path(image)) }

// readEntry returns an empty entry if the file is missing, damaged or of another format.
func readEntry(path string) *entry {
	found := &entry{}
	if host.ReadJSON(path, found) != nil || found.Format != entryFormat {
		return &entry{Format: entryFormat}
	}
	return found
}

func (l *Ledger) update(image string, change func(*entry)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.read(image)
	change(e)
	if err := os.MkdirAll(l.Dir, 0o700); err != nil {
		return err
	}
	return host.WriteJSON(l.path(image), e)
}

func (use Use) ask(ctx context.Context, anonymous bool) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return use.Ask(ctx, anonymous)
}

// Admit returns an error unless a confined container may use a stored image. decided is false if the registry gave no
// answer, so that a later call may have another result.
func (l *Ledger) Admit(ctx context.Context, use Use) (decided bool, err error) {
	known := l.read(use.Image)
	if known.allows(use) {
		return true, nil
	}
	login := use.Login
	err = use.ask(ctx, login == "")
	if errors.Is(err, images.ErrDenied) && login != "" && use.ask(ctx, true) == nil { // A public image needs no valid password.
		login, err = "", nil
	}
	// If an update fails, the registry is asked again next time.
	switch inherited := slices.Contains(known.Inherited, use.Group); {
	case err == nil:
		_ = l.update(use.Image, func(e *entry) {
			if e.accept(use.ID, login); login != "" {
				e.accept(use.ID, use.groupLogin())
			}
		})
		return true, nil
	case !errors.Is(err, images.ErrDenied) && !errors.Is(err, egress.ErrForbidden):
		if inherited {
			return false, nil
		}
		return false, fmt.Errorf("the registry must confirm once that this confined app or job may use the stored image, but it didn't: %w", err)
	case inherited:
		_ = l.update(use.Image, func(e *entry) {
			e.Inherited = slices.DeleteFunc(e.Inherited, func(group string) bool { return group == use.Group })
		})
	}
	if errors.Is(err, images.ErrDenied) {
		err = fmt.Errorf("a confined app or job needs its own password for a private image, also for a stored one; set pullConfig to a secret with it: %w", err)
	}
	return true, err
}

// Pulled records a successful pull. If it had credentials, Pulled also finds out whether the image is public.
func (l *Ledger) Pulled(ctx context.Context, use Use) error {
	public := use.Login != "" && use.ask(ctx, true) == nil
	return l.update(use.Image, func(e *entry) {
		e.Inherited = nil
		e.accept(use.ID, use.groupLogin())
		if e.accept(use.ID, use.Login); public {
			e.Public = true
		}
	})
}

// Inherit records that a group is running an image, unless the ledger already knows something about that image.
func (l *Ledger) Inherit(image, group string) error {
	if known := l.read(image); known.ID != "" || slices.Contains(known.Inherited, group) {
		return nil
	}
	return l.update(image, func(e *entry) { e.Inherited = append(e.Inherited, group) })
}

// Lookup reports whether a registry has provided the content of an image to anybody, and whether it did so anonymously.
func (l *Ledger) Lookup(image, id string) (known, public bool) {
	found := l.read(image)
	return found.ID == id, found.ID == id && found.Public
}

// Forget removes the entry of a deleted image.
func (l *Ledger) Forget(image string) error {
	if err := os.Remove(l.path(image)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Own records that the agent has just pulled some content. Its entry has the ID as its name, so it stays when a tag moves.
func (l *Ledger) Own(id string) error { return l.update(id, func(e *entry) { e.ID = id }) }

// Touch notes a use of content that the ledger owns. After a failure, the content only seems older.
func (l *Ledger) Touch(id string) { _ = os.Chtimes(l.path(id), time.Time{}, time.Now()) }

// LastUses returns the time of the last pull or Touch, by the ID of the content.
func (l *Ledger) LastUses() map[string]time.Time {
	uses := map[string]time.Time{}
	for _, path := range host.Glob(l.Dir, "*") {
		id := readEntry(path).ID
		if info, err := os.Stat(path); err == nil && id != "" && info.ModTime().After(uses[id]) {
			uses[id] = info.ModTime()
		}
	}
	return uses
}

// ForgetContent removes the entries of all names of deleted content.
func (l *Ledger) ForgetContent(id string) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, path := range host.Glob(l.Dir, "*") {
		if readEntry(path).ID == id {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
}

// Copy gives another name of the same content the entry of an image.
func (l *Ledger) Copy(image, other string) error {
	known := l.read(image)
	return l.update(other, func(e *entry) { *e = *known })
}
