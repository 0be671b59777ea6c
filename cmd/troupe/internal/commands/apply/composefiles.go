package apply

import (
	"archive/tar"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/compose"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/units"
)

// This file deploys an edited file that has its own volume. The file becomes a new generation, to which Marathon switches the services.

func (p planner) volumeClient() volumes.Client {
	return volumes.Client{Client: marathonapi.Of(p.marathon.Service)}
}

func (c composeCluster) ReadFile(ctx context.Context, id string) (compose.StoredFile, error) {
	client := c.planner.volumeClient()
	volume, err := client.Volume(ctx, id)
	if err != nil {
		return compose.StoredFile{}, err
	}
	response, err := client.Transfer(ctx, volume, http.MethodGet, url.Values{"max_pause": {units.FormatDuration(namedvolume.DefaultPause)}}, nil)
	if err != nil {
		return compose.StoredFile{}, err
	}
	defer response.Body.Close()
	for archive := tar.NewReader(response.Body); ; {
		header, err := archive.Next()
		if err != nil {
			return compose.StoredFile{}, fmt.Errorf("find the file in the volume %s: %w", id, err)
		}
		if header.Typeflag == tar.TypeReg {
			digest, err := compose.Digest(archive)
			return compose.StoredFile{Digest: digest, Modified: header.ModTime}, err
		}
	}
}

// replaceFile switches a volume to the edited file. A service can write until it has stopped, so the former file is read again afterwards.
func (p planner) replaceFile(ctx context.Context, planned compose.NewVolume) error {
	client := p.volumeClient()
	former, err := client.Volume(ctx, planned.Name)
	if err != nil {
		return err
	}
	var filled marathonapi.Volume
	settings := marathonapi.VolumeSettings{SourceDigest: compose.DigestOf(planned.Folder)}
	err = withArchive(planned.Folder, func(archive io.Reader) (err error) {
		filled, err = client.FillFromArchive(ctx, client.BeginOnlineRestore, planned.Name, settings, archive)
		return err
	})
	if err == nil {
		_, err = client.SwitchTo(ctx, []marathonapi.Volume{filled})
	}
	if err != nil || planned.Loss != "" {
		return err
	}
	kept := fmt.Sprint(planned.Name, "@", former.Generation)
	left, err := composeCluster{planner: p}.ReadFile(ctx, kept)
	if err == nil && left.Digest != planned.Replaces {
		return fmt.Errorf("it has the edited file now, but a service wrote to the former one before it stopped; to get that version, run: "+
			"troupe volume backup %s - | tar -xOf -", kept)
	}
	return err
}
