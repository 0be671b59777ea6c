package image

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/docker/cli/cli/config/configfile"
	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/internal/download"
	"github.com/troupe-project/troupe/isolation/internal/imageaccess"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file applies the rules of package imageaccess. Images from a directory need none, because the operator provides them.

// ForContainer returns the context for the images of a container with these labels. For a confined one, the store checks
// its access to stored images, and the addresses to which its pulls connect.
func ForContainer(ctx context.Context, labels *mesos.Labels) context.Context {
	if !secrets.IsConfined(labels) {
		return ctx
	}
	return context.WithValue(ctx, groupKey{}, secrets.GroupOf(labels))
}

// groupKey is the context key of the group of a confined container.
type groupKey struct{}

// restricts reports whether the rules for confined containers apply.
func (s *Store) restricts(ctx context.Context) bool {
	_, isRegistry := s.source.(registry)
	return isRegistry && ctx.Value(groupKey{}) != nil
}

// configuredRegistries returns the registries in the agent's flags and credentials.
func (s *Store) configuredRegistries() []string {
	own, _ := s.credentials(nil) // Only the credentials of an image can be an error.
	return slices.Concat([]string{s.options.Registry}, s.options.InsecureRegistries, registriesIn(own.configs...))
}

func registriesIn(configs ...*configfile.ConfigFile) (registries []string) {
	for _, config := range configs {
		registries = slices.AppendSeq(slices.AppendSeq(registries, maps.Keys(config.AuthConfigs)), maps.Keys(config.CredentialHelpers))
	}
	return registries
}

// AgentRegistries returns the registries in the agent's --docker_config; none if it is invalid.
func AgentRegistries(given string) []string {
	config, err := readConfig(given)
	if err != nil {
		return nil
	}
	return registriesIn(config)
}

// id identifies the content of an image.
func (r *record) id() string { return hash(strings.Join(r.Layers, ",")) }

// use describes the use of a stored image with some credentials.
func (s *Store) use(ctx context.Context, stored *record, reference name.Reference, credentials keychain) imageaccess.Use {
	use := imageaccess.Use{Image: stored.Name, ID: stored.id(), Ask: func(ctx context.Context, anonymous bool) error {
		if anonymous {
			return s.source.(registry).ask(ctx, reference, keychain{})
		}
		return s.source.(registry).ask(ctx, reference, credentials)
	}}
	use.Group, _ = ctx.Value(groupKey{}).(string)
	use.Login = credentials.login(reference.Context())
	return use
}

// login identifies the credentials for a repository; see imageaccess.Use.
func (k keychain) login(repository name.Repository) string {
	found, err := k.Resolve(repository)
	switch {
	case found == authn.Anonymous:
		return ""
	case err != nil, !k.own: // Only the agent's helpers can fail.
		return imageaccess.AgentLogin
	}
	config, _ := found.Authorization() // It returns its fields.
	login, _ := json.Marshal([]string{config.Username, config.Password, config.Auth, config.IdentityToken, config.RegistryToken})
	return string(login)
}

// ask returns nil if the registry would provide an image.
func (r registry) ask(ctx context.Context, wanted name.Reference, credentials keychain) error {
	_, err := r.digest(ctx, wanted, credentials)
	if isDenial(err) {
		return fmt.Errorf("%w by %s", images.ErrDenied, wanted.Context().RegistryStr())
	}
	return err
}

// admit returns an error unless a confined container may use an image. stored is nil if the image must be pulled.
func (s *Store) admit(ctx context.Context, wanted *mesos.Image, reference name.Reference, stored *record) (decided bool, err error) {
	if group, confined := ctx.Value(groupKey{}).(string); confined && isPushed(reference) {
		return true, images.CheckUse(reference.String(), group)
	}
	if !s.restricts(ctx) {
		return true, nil
	}
	host := reference.Context().RegistryStr()
	if stored == nil {
		return true, s.registries.CheckHost(ctx, host) // The pull would fail, too, but with an error for each scheme.
	}
	if err := s.registries.Check(host); err != nil {
		return true, err
	}
	if _, public := s.ledger.Lookup(stored.Name, stored.id()); public {
		return true, nil // Credentials can be slow to get.
	}
	credentials, err := s.credentials(wanted.GetDocker())
	if err != nil {
		return true, err
	}
	return s.ledger.Admit(ctx, s.use(ctx, stored, reference, credentials))
}

// notePull records which credentials have pulled an image.
func (s *Store) notePull(ctx context.Context, pulled *record, reference name.Reference, credentials keychain) {
	if _, isRegistry := s.source.(registry); !isRegistry || isPushed(reference) { // A pushed image is never public.
		return
	}
	if err := s.ledger.Pulled(ctx, s.use(ctx, pulled, reference, credentials)); err != nil {
		s.options.Log.Warn().Err(err).Str("image", pulled.Name).Msg("failed to record the access to an image; confined containers need the registry to start")
	}
}

// provenLayers returns a function that reports whether a pull may take a layer from the store. Anybody can list the digest
// of a private layer in an own image, so a confined container gets only the layers of public images and of the same
// repository without downloading them.
func (s *Store) provenLayers(ctx context.Context, reference name.Reference) func(digest v1.Hash) bool {
	if _, isRegistry := s.sourceOf(reference).(registry); !isRegistry || ctx.Value(groupKey{}) == nil {
		return func(v1.Hash) bool { return true }
	}
	proven := map[string]bool{}
	for _, image := range s.images() {
		other, err := name.ParseReference(image.Name)
		if _, public := s.ledger.Lookup(image.Name, image.id()); public || err == nil && other.Context().Name() == reference.Context().Name() {
			for _, layer := range image.Layers {
				proven[layer] = true
			}
		}
	}
	return func(digest v1.Hash) bool { return proven[digest.Hex] }
}

// verifyLayer downloads a layer only to compare its digest.
func verifyLayer(ctx context.Context, digest v1.Hash, layer v1.Layer, progress *progress) error {
	content, err := layer.Uncompressed()
	if err != nil {
		return err
	}
	defer content.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, progress.count(download.Reader{Context: ctx, Reader: content})); err != nil {
		return err
	}
	return compareDigest(sum.Sum(nil), digest)
}

// InheritImage lets the group of a recovered container use its image until the registry decides. Earlier versions didn't
// record who may use an image.
func (s *Store) InheritImage(order *local.LaunchContainer) error {
	reference, err := s.reference(order.GetContainer().GetMesos().GetImage().GetDocker().GetName())
	if err != nil {
		return err
	}
	return s.ledger.Inherit(reference.Name(), secrets.GroupOf(order.GetLabels()))
}

// CheckImage returns the error with which the image would prevent the next launch of a container. The order must contain
// the values of its secrets. decided is false if the registry gave no answer.
func (s *Store) CheckImage(ctx context.Context, order *local.LaunchContainer) (decided bool, err error) {
	wanted := order.GetContainer().GetMesos().GetImage()
	reference, err := s.reference(wanted.GetDocker().GetName())
	if err != nil {
		return true, err
	}
	stored, _ := s.recorded(reference)
	return s.admit(ForContainer(ctx, order.GetLabels()), wanted, reference, stored)
}

// Classify asks the registries which of the images from earlier versions are public. Confined containers can then use
// these while the registry is down. A limited user may have chosen their names.
func (s *Store) Classify(ctx context.Context) {
	if ctx = context.WithValue(ctx, groupKey{}, ""); !s.restricts(ctx) {
		return
	}
	for _, image := range s.images() {
		reference, err := s.reference(image.Name)
		if known, _ := s.ledger.Lookup(image.Name, image.id()); !known && err == nil && !isPushed(reference) && ctx.Err() == nil {
			_, _ = s.ledger.Admit(ctx, s.use(ctx, image.record, reference, keychain{})) // Private images stay unknown.
		}
	}
}
