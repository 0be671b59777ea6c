// Package images contains the names of the images that masters store, and the JSON of their API.
//
//	name, err := images.Parse("troupe.internal/shop/web:42")
//	images.Group(name.Repository) // "/shop"
package images

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/troupe-project/troupe/messages/pattern"
)

// Host is the registry in the names of pushed images. It is never resolved: agents send its requests to the masters.
const Host = "troupe.internal"

// ErrDenied is wrapped by errors with which a registry has refused credentials, or demanded some.
var ErrDenied = errors.New("access denied")

// The grammar is that of the OCI distribution specification.
const component = `[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*`

var (
	validRepository = pattern.Of(`^` + component + `(/` + component + `)*$`)
	validTag        = pattern.Of(`^[a-zA-Z0-9_][a-zA-Z0-9._-]{0,127}$`)
	validDigest     = pattern.Of(`^sha256:[0-9a-f]{64}$`)
)

// maxRepository leaves room for a host within Docker's limit of 255 characters.
const maxRepository = 200

// Name identifies a pushed image. If it has a digest, the tag has no effect.
type Name struct{ Repository, Tag, Digest string }

// IsPushed reports whether the image in a definition is one that the masters store.
func IsPushed(image string) bool { return strings.HasPrefix(image, Host+"/") }

// IsDigest reports whether a text has the form sha256:HEX.
func IsDigest(text string) bool { return validDigest().MatchString(text) }

// IsTag reports whether a text is a valid tag.
func IsTag(text string) bool { return validTag().MatchString(text) }

// CheckRepository returns an error for an invalid name of a repository.
func CheckRepository(repository string) error {
	if len(repository) < 2 || len(repository) > maxRepository || !validRepository().MatchString(repository) {
		return fmt.Errorf("invalid repository %.250q: expected 2 to %d lowercase letters, digits and separators, such as shop/web", repository, maxRepository)
	}
	return nil
}

// Parse parses [troupe.internal/]REPOSITORY[:TAG][@DIGEST].
func Parse(image string) (Name, error) {
	rest, digest, hasDigest := strings.Cut(strings.TrimPrefix(image, Host+"/"), "@")
	repository, tag, hasTag := strings.Cut(rest, ":")
	switch {
	case hasTag && !IsTag(tag):
		return Name{}, fmt.Errorf("invalid tag %.150q: expected at most 128 letters, digits, dots, underscores and hyphens", tag)
	case hasDigest && !IsDigest(digest):
		return Name{}, fmt.Errorf("invalid digest %.150q: expected sha256: and 64 hexadecimal digits", digest)
	}
	return Name{repository, tag, digest}, CheckRepository(repository)
}

// Reference returns the digest or the tag that selects the image in its repository.
func (n Name) Reference() string { return cmp.Or(n.Digest, n.Tag, "latest") }

// String returns the name for definitions.
func (n Name) String() string {
	text := Host + "/" + n.Repository
	if n.Tag != "" {
		text += ":" + n.Tag
	}
	if n.Digest != "" {
		text += "@" + n.Digest
	}
	return text
}

// Group returns the group to which a repository belongs.
func Group(repository string) string { return path.Dir("/" + repository) }

// CheckUse returns an error unless the tasks of a group may run an image. It accepts all images of other registries.
func CheckUse(image, group string) error {
	if !IsPushed(image) {
		return nil
	}
	name, err := Parse(image)
	if err != nil {
		return err
	}
	if owner := Group(name.Repository); owner != "/" && !strings.HasPrefix(group+"/", owner+"/") {
		return fmt.Errorf("only tasks of the group %s and its subgroups can run %s/%s; for a task of %s, push the image as %s",
			owner, Host, name.Repository, group, strings.TrimPrefix(path.Join(group, path.Base(name.Repository)), "/"))
	}
	return nil
}
