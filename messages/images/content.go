package images

import "fmt"

// A content image has one layer with a file or folder of a project. A volume with such an image shows that file or folder instead of the
// image's root.
const (
	// ContentLabel marks a content image in its configuration. Its value is ContentFormat.
	ContentLabel, ContentFormat = "troupe.content", "1"
	// ContentPath is the name of the file or folder in the layer.
	ContentPath = "content"
	// UndatedRecord in the global header of a layer gives its files the time at which they are unpacked. With a fixed time, web servers
	// would report a changed file of the same size as not modified.
	UndatedRecord = "TROUPE.undated"
	// MaxContentBytes limits the total size of the files.
	MaxContentBytes = 256 << 20
)

// CheckMount returns an error unless a definition or a confined task can have a volume with this image and mode.
func CheckMount(image, mode string) error {
	if name, err := Parse(image); err != nil || !IsPushed(image) || name.Digest == "" {
		return fmt.Errorf("expected a pushed image with its digest, such as %s/shop/site@sha256:…", Host)
	}
	if mode != "RO" {
		return fmt.Errorf("a volume with an image needs the mode RO, not %s", mode)
	}
	return nil
}
