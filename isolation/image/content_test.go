package image

import (
	"archive/tar"
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/images"
)

// A Docker engine mounts the result on the host, and any deployer can push an image.
func TestInvalidContentIsRefused(t *testing.T) {
	folder := tar.Header{Name: "content", Typeflag: tar.TypeDir}
	for want, headers := range map[string][]tar.Header{
		"<nil>":             {folder, {Name: "content/link", Typeflag: tar.TypeSymlink, Linkname: "/other"}},
		"no file or folder": {{Name: "content", Typeflag: tar.TypeSymlink, Linkname: t.TempDir()}},
		"expected a file":   {folder, {Name: "content/device", Typeflag: tar.TypeChar}},
		"escapes":           {folder, {Name: "content/link", Typeflag: tar.TypeSymlink, Linkname: t.TempDir()}, {Name: "content/link/file"}},
		"exceed 256 MB":     {{Name: "content", Size: images.MaxContentBytes + 1}},
	} {
		var layer bytes.Buffer
		archive := tar.NewWriter(&layer)
		for _, header := range headers {
			if err := archive.WriteHeader(&header); err != nil {
				t.Fatal(err)
			}
		}
		if err := unpackContent(&layer, t.TempDir()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
