package imageapi

import (
	"net/http/httptest"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// receiveFrom pushes an image as containerd does, which knows all layers only by the digests of their compressed forms.
func receiveFrom(t *testing.T, image v1.Image, id v1.Hash, needed ...v1.Hash) (*receiver, archive, error) {
	r := &receiver{scratch: &Scratch{}, wanted: map[string]bool{}, files: archive{}}
	t.Cleanup(r.scratch.Close)
	server := httptest.NewServer(r.handler())
	defer server.Close()
	tag := must(name.NewTag(server.Listener.Addr().String() + "/" + receiverRepository))
	files, err := r.receive(localImage{id: id}, needed, func() error { return remote.Write(tag, image) })
	return r, files, err
}

func TestEngineSendsOnlyNeededLayers(t *testing.T) {
	image := must(random.Image(1000, 3))
	changed := must(image.Layers())[2]
	r, files, err := receiveFrom(t, image, must(image.Digest()), must(changed.DiffID()))
	if err != nil || files[blobName(must(changed.Digest()))] == nil || len(r.uploads) != 2 {
		t.Errorf("got %d uploads and error %v, want the configuration and one layer", len(r.uploads), err)
	}
}

func TestReceiverRefusesOtherImage(t *testing.T) {
	built, other := must(random.Image(1000, 1)), must(random.Image(1000, 1))
	if _, _, err := receiveFrom(t, other, must(built.ConfigName())); err == nil || err.Error() != "another image was pushed" {
		t.Errorf("got %v", err)
	}
}
