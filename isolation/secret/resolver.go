// Package secret resolves references to secrets when a container starts. The values therefore never reach
// frameworks, recordings or checkpoints. They come from the agent's resolver, or from the masters (masters.go).
//
//	resolver, err := secret.New("file:/etc/troupe/secrets")
//	...
//	order, err = secret.Fill(ctx, resolver, order)
package secret

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/termination"
)

// Resolver resolves references to secrets. It is called for each launch of a container, from several goroutines at the
// same time.
type Resolver interface {
	// Resolve returns the value of a secret. Errors are reported to the framework.
	Resolve(ctx context.Context, reference *mesos.Secret_Reference) ([]byte, error)
}

// Kind is a type of resolver for --secret_resolver.
type Kind struct {
	Name string
	// About describes the format and the effect for --help.
	About string
	New   func(argument string) (Resolver, error)
}

// All contains the available types of resolvers.
var All = []Kind{
	{"file", "file:FOLDER reads the secret NAME from FOLDER/NAME, and its KEY from FOLDER/NAME/KEY", newFiles},
}

// Register adds a type of resolver. Call it from an init function. It panics if the name is empty or already used.
func Register(kind Kind) {
	if kind.Name == "" || slices.ContainsFunc(All, func(known Kind) bool { return known.Name == kind.Name }) {
		panic(fmt.Sprintf("secret resolver %q: the name is empty or already registered", kind.Name))
	}
	All = append(All, kind)
}

// Help returns the descriptions of all types for --help.
func Help() string {
	var lines []string
	for _, kind := range All {
		lines = append(lines, kind.About)
	}
	return strings.Join(lines, "; ")
}

// New creates a resolver from the value of --secret_resolver, such as file:/etc/troupe/secrets. For an empty value, it
// returns nil.
func New(text string) (Resolver, error) {
	if text == "" {
		return nil, nil
	}
	name, argument, _ := strings.Cut(text, ":")
	var known []string
	for _, kind := range All {
		if kind.Name == name {
			return kind.New(argument)
		}
		known = append(known, kind.Name)
	}
	return nil, fmt.Errorf("unknown secret resolver %s; expected %s", name, strings.Join(known, ", "))
}

// Fill replaces all references to secrets in a message with their values. It returns a copy, or the message itself if
// it has no references.
func Fill[M proto.Message](ctx context.Context, from Resolver, message M) (M, error) {
	refers := false
	secrets.Each(message, func(s *mesos.Secret) error {
		refers = refers || s.GetType() == mesos.Secret_REFERENCE
		return nil
	})
	if !refers {
		return message, nil
	}
	filled := proto.CloneOf(message)
	return filled, secrets.Each(filled, func(s *mesos.Secret) error {
		if s.GetType() != mesos.Secret_REFERENCE {
			return nil
		}
		value, err := resolve(ctx, from, s.GetReference())
		if err != nil {
			return termination.WithCause(termination.SecretUnavailable, fmt.Errorf("the secret '%s': %w", s.GetReference().GetName(), err))
		}
		s.Type, s.Reference, s.Value = mesos.Secret_VALUE.Enum(), nil, &mesos.Secret_Value{Data: value}
		return nil
	})
}

func resolve(ctx context.Context, from Resolver, reference *mesos.Secret_Reference) ([]byte, error) {
	if from == nil {
		return nil, errors.New("this agent has no --secret_resolver")
	}
	return from.Resolve(ctx, reference)
}

// files reads secrets from a directory in the layout of Kubernetes, the Vault agent and systemd. A secret is a file, or
// a directory with a file for each key.
type files struct{ folder string }

func newFiles(folder string) (Resolver, error) {
	if !filepath.IsAbs(folder) {
		return nil, errors.New("expected an absolute path, such as file:/etc/troupe/secrets")
	}
	return files{folder}, nil
}

// Resolve reads the file each time, because secrets can change. Names and links can't refer to files outside the
// directory.
func (f files) Resolve(_ context.Context, reference *mesos.Secret_Reference) ([]byte, error) {
	folder, err := os.OpenRoot(f.folder)
	if err != nil {
		return nil, err
	}
	defer folder.Close()
	file := strings.TrimPrefix(path.Join(reference.GetName(), reference.GetKey()), "/")
	content, err := folder.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errors.New("no secret with this name and key in the agent's --secret_resolver")
	}
	return content, err
}
