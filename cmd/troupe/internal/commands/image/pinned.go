package image

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	"github.com/troupe-project/troupe/messages/images"
)

// pinnedTimeout limits how long a finished push waits for the users of images.
const pinnedTimeout = 3 * time.Second

// notePinnedApps names the apps that keep their former image after the push of a tag. Such an app uses two images of the
// repository: one by the tag, and one by its pinned digest.
func notePinnedApps(ctx context.Context, leader cli.Endpoint, log io.Writer, pushed images.Name) {
	ctx, cancel := context.WithTimeout(ctx, pinnedTimeout)
	defer cancel()
	all, err := imageapi.List(ctx, leader)
	if err != nil {
		return // The push has succeeded.
	}
	var ofTag, ofOthers []images.User
	for _, one := range all.Images {
		switch {
		case one.Repository != pushed.Repository:
		case slices.Contains(one.Tags, pushed.Reference()):
			ofTag = one.Users
		default:
			ofOthers = append(ofOthers, one.Users...)
		}
	}
	for _, user := range ofTag {
		if user.Kind == images.App && slices.Contains(ofOthers, user) {
			fmt.Fprintf(log, "note: %s keeps its former image until you run `troupe app restart --pull %[1]s` or `troupe apply`\n", cli.Printable(user.ID))
		}
	}
}
