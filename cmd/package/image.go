package main

import (
	"archive/tar"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// names are the names of Mesos programs by which containers can start this program.
var names = []string{"mesos-master", "mesos-agent", "mesos-slave", "mesos-dns", "mesos-execute", "mesos-ps", "mesos-resolve", "marathon", "chronos"}

// writeImage writes an OCI layout with one image for each architecture. It contains the static program, its licenses,
// and the certificates of public authorities from the file roots.
func writeImage(folder string, programs []program, roots string) error {
	var index v1.ImageIndex = empty.Index
	for _, p := range programs {
		image, err := p.image(roots)
		if err != nil {
			return fmt.Errorf("make the image for %s: %w", p.architecture, err)
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{
			Add:        image,
			Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: p.architecture}},
		})
	}
	if err := os.RemoveAll(folder); err != nil {
		return err
	}
	named := mutate.AppendManifests(empty.Index, mutate.IndexAddendum{
		Add: index, Descriptor: v1.Descriptor{Annotations: map[string]string{"org.opencontainers.image.ref.name": programs[0].version}},
	})
	if _, err := layout.Write(folder, named); err != nil {
		return fmt.Errorf("write the image: %w", err)
	}
	fmt.Println("created image:", folder)
	return nil
}

func (p program) image(roots string) (v1.Image, error) {
	layer, err := p.layer(roots)
	if err != nil {
		return nil, err
	}
	image, err := mutate.AppendLayers(mutate.MediaType(empty.Image, types.OCIManifestSchema1), layer)
	if err != nil {
		return nil, err
	}
	config, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	config = config.DeepCopy()
	config.OS, config.Architecture = "linux", p.architecture
	config.Config = v1.Config{
		Entrypoint: []string{"/usr/bin/troupe"}, Env: []string{"PATH=/usr/bin"}, WorkingDir: "/",
		Labels: map[string]string{"org.opencontainers.image.version": p.version},
	}
	return mutate.ConfigFile(image, config)
}

// layer contains the program and the links to it.
func (p program) layer(roots string) (v1.Layer, error) {
	path := p.path + ".tar"
	if err := p.writeArchive(path, roots); err != nil {
		return nil, err
	}
	return tarball.LayerFromFile(path, tarball.WithMediaType(types.OCILayer))
}

// authorities is the path of the public CA certificates, on the build host and in the image.
const authorities = "/etc/ssl/certs/ca-certificates.crt"

func (p program) writeArchive(path, roots string) error {
	sources := []struct {
		path, name string
		mode       int64
	}{
		{p.path, "usr/bin/troupe", 0o755},
		{p.copyright(), "usr/share/doc/troupe/copyright", 0o644},
		{roots, strings.TrimPrefix(authorities, "/"), 0o644},
	}
	archive, err := os.Create(path)
	if err != nil {
		return err
	}
	defer archive.Close()
	writer := tar.NewWriter(archive)
	entries := []*tar.Header{{Typeflag: tar.TypeDir, Name: "tmp/", Mode: 0o1777}}
	for _, name := range names {
		entries = append(entries, &tar.Header{Typeflag: tar.TypeSymlink, Name: "usr/bin/" + name, Linkname: "troupe"})
	}
	for _, entry := range entries {
		if err := writer.WriteHeader(entry); err != nil {
			return err
		}
	}
	for _, source := range sources {
		content, err := os.ReadFile(source.path)
		if err != nil {
			return err
		}
		if err := writer.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: source.name, Mode: source.mode, Size: int64(len(content))}); err != nil {
			return err
		}
		if _, err := writer.Write(content); err != nil {
			return err
		}
	}
	return errors.Join(writer.Close(), archive.Close())
}

// mozillaRoots returns Mozilla's CA certificates in PEM, in the version that go.mod selects. It omits those that are
// only trusted with a constraint, which the format can't express.
func mozillaRoots() []byte {
	roots := []byte("# Certificates from Mozilla's NSS, under the Mozilla Public License 2.0: https://mozilla.org/MPL/2.0/\n")
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			roots = append(roots, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return roots
}
