package image

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host"
)

// record describes a pulled image. When its tag moves to another image, it gets the name REPOSITORY@DIGEST, because versions
// of apps may still use it.
type record struct {
	Name string
	// Digest is that of the manifest or index in the registry. It is empty for images from a directory, and in the records of
	// version 0.1.0.
	Digest string `json:",omitempty"`
	// Layers contains the digests of the uncompressed layers, lowest first.
	Layers []string
	Config v1.Config
}

func newRecord(reference name.Reference, image v1.Image, config *v1.ConfigFile) *record {
	r := &record{Name: reference.Name(), Config: config.Config}
	if remote, ok := image.(*remoteImage); ok {
		r.Digest = remote.digest
	}
	for _, digest := range config.RootFS.DiffIDs {
		r.Layers = append(r.Layers, digest.Hex)
	}
	return r
}

// hash converts a text to a short file name.
func hash(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// recorded returns the record of an image if all its layers exist. NAME:TAG@DIGEST also finds the record of the tag.
func (s *Store) recorded(reference name.Reference) (*record, error) {
	if digest, ok := reference.(name.Digest); ok {
		text, _, _ := strings.Cut(digest.String(), "@")
		if tag, err := s.reference(text); err == nil {
			if found, err := s.recorded(tag); err == nil && found.Digest == digest.DigestStr() {
				return found, nil
			}
		}
	}
	path := s.path(imagesFolder, hash(reference.Name()))
	found, err := readRecord(path)
	if err != nil {
		return nil, err
	}
	for _, layer := range found.Layers {
		if _, err := os.Stat(s.path(layersFolder, layer)); err != nil {
			return nil, err
		}
	}
	now := time.Now()
	return found, os.Chtimes(path, now, now) // Garbage collection removes the least recently used images first.
}

func readRecord(path string) (*record, error) {
	found := &record{}
	return found, host.ReadJSON(path, found)
}

// keepFormer keeps the stored image of a tag under its digest, before another image replaces it.
func (s *Store) keepFormer(reference name.Reference, next *record) error {
	former, err := s.recorded(reference)
	if err != nil || former.Digest == "" || former.Digest == next.Digest {
		return nil
	}
	former.Name = reference.Context().Digest(former.Digest).Name()
	return errors.Join(s.ledger.Copy(next.Name, former.Name), s.write(former))
}

// write stores the record of an image after all its layers were stored. Concurrent calls are safe.
func (s *Store) write(r *record) error {
	content, err := json.Marshal(r)
	if err != nil {
		return err
	}
	staged, err := os.CreateTemp(s.path(stagingFolder), "image-")
	if err != nil {
		return err
	}
	_, err = staged.Write(content)
	if err := errors.Join(err, staged.Close()); err != nil {
		return err
	}
	return os.Rename(staged.Name(), s.path(imagesFolder, hash(r.Name)))
}
