package imagestore

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/v1/types"
)

const modelRepository = "shop/web"

// modelImage is an image with blobs, or an index with parts.
type modelImage struct {
	name, digest, manifest string
	blobs                  []string
	parts                  []*modelImage
}

// modelImages share a blob, and the indexes share a part.
var modelImages = []*modelImage{
	newModelImage("a"), newModelImage("b"), newModelImage("c"), newModelImage("d"),
	newModelIndex("xy", newModelImage("x"), newModelImage("y")), newModelIndex("xz", newModelImage("x"), newModelImage("z")),
}

func descriptorOf(mediaType types.MediaType, content string) string {
	return fmt.Sprintf(`{"mediaType":%q,"digest":%q,"size":%d}`, mediaType, digestOf([]byte(content)), len(content))
}

func newModelImage(name string) *modelImage {
	manifest := fmt.Sprintf(`{"schemaVersion":2,"mediaType":%q,"config":%s,"layers":[%s]}`,
		types.OCIManifestSchema1, descriptorOf(types.OCIConfigJSON, name), descriptorOf(types.OCILayer, "base"))
	return &modelImage{name: name, digest: digestOf([]byte(manifest)), manifest: manifest, blobs: []string{name, "base"}}
}

func newModelIndex(name string, first, second *modelImage) *modelImage {
	manifest := fmt.Sprintf(`{"schemaVersion":2,"mediaType":%q,"manifests":[%s,%s]}`,
		types.OCIImageIndex, descriptorOf(types.OCIManifestSchema1, first.manifest), descriptorOf(types.OCIManifestSchema1, second.manifest))
	return &modelImage{name: name, digest: digestOf([]byte(manifest)), manifest: manifest, parts: []*modelImage{first, second}}
}

// askStore sends a request of an admin.
func askStore(ctx context.Context, store *Store, method, path, body string) (string, error) {
	response := httptest.NewRecorder()
	store.ServeUser(response, httptest.NewRequestWithContext(ctx, method, "/v2/"+modelRepository+path, strings.NewReader(body)), Caller{}, nil)
	if response.Code >= http.StatusMultipleChoices {
		return "", fmt.Errorf("%s %.35s: %d %s", method, path, response.Code, strings.TrimSpace(response.Body.String()))
	}
	return response.Body.String(), nil
}

// push skips the blobs that exist, like Docker.
func (image *modelImage) push(ctx context.Context, store *Store, reference string) (err error) {
	for _, part := range image.parts {
		if err := part.push(ctx, store, part.digest); err != nil {
			return err
		}
	}
	for _, blob := range image.blobs {
		if _, err = askStore(ctx, store, http.MethodHead, "/blobs/"+digestOf([]byte(blob)), ""); err != nil {
			_, err = askStore(ctx, store, http.MethodPost, "/blobs/uploads/?digest="+digestOf([]byte(blob)), blob)
		}
		if err != nil {
			return err
		}
	}
	_, err = askStore(ctx, store, http.MethodPut, "/manifests/"+reference, image.manifest)
	return err
}

// pullOneOf reads all files of an image, which must be one of the possible ones.
func pullOneOf(ctx context.Context, store *Store, reference string, possible []*modelImage) error {
	manifest, err := askStore(ctx, store, http.MethodGet, "/manifests/"+reference, "")
	if err != nil {
		return err
	}
	i := slices.IndexFunc(possible, func(image *modelImage) bool { return image.manifest == manifest })
	if i < 0 {
		return fmt.Errorf("got the unexpected image %s", digestOf([]byte(manifest)))
	}
	for _, part := range possible[i].parts {
		if err := pullOneOf(ctx, store, part.digest, []*modelImage{part}); err != nil {
			return err
		}
	}
	for _, blob := range possible[i].blobs {
		if content, err := askStore(ctx, store, http.MethodGet, "/blobs/"+digestOf([]byte(blob)), ""); content != blob {
			return fmt.Errorf("got %q for the blob %q: %v", content, blob, err)
		}
	}
	return nil
}
