package apply

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/compose"
	"github.com/troupe-project/troupe/messages/consequence"
)

// This file plans and makes the changes that a Compose project needs in addition to its apps: it creates volumes, and fills them from
// folders. composesecrets.go has the details for secrets.

// Kinds of these changes. Their values stay in the project, so a plan with them can't be saved.
const (
	storedSecret = "secret"
	filledVolume = "volume"
)

func (p planner) planVolumes(ctx context.Context) (changes []change, err error) {
	if p.project == nil || p.withoutCluster {
		return nil, nil
	}
	volumes, err := p.project.PlanVolumes(ctx, composeCluster{planner: p})
	for _, volume := range volumes {
		p.project.newVolumes[volume.Name] = volume
		c := change{Kind: filledVolume, ID: volume.Name, Action: create, Note: volume.Note, Warnings: volume.Warnings}
		if volume.Replaces != "" {
			c.Action = modify
		}
		if volume.Loss != "" {
			c.warn(consequence.LeaveData, "", volume.Loss)
		}
		changes = append(changes, c)
	}
	return changes, withRefusalStatus(err)
}

// applyData stores secrets and fills volumes.
func (p planner) applyData(ctx context.Context, out io.Writer, changes []change) error {
	for _, c := range changes {
		var err error
		if c.Kind == filledVolume {
			err = p.fillVolume(ctx, c.ID)
		} else {
			err = p.storeSecret(ctx, c.ID)
		}
		if err := p.report(out, c, err); err != nil {
			return err
		}
	}
	return nil
}

func (p planner) fillVolume(ctx context.Context, name string) error {
	marathon, cluster, volume := marathonapi.Of(p.marathon.Service), composeCluster{planner: p}, p.project.newVolumes[name]
	if volume.Replaces != "" {
		return p.replaceFile(ctx, volume)
	}
	existing, err := cluster.Volumes(ctx)
	if err != nil {
		return err
	}
	if volume.ForJob {
		host, err := p.project.HostOf(ctx, cluster, name, existing)
		if err == nil {
			_, err = volumes.Create(ctx, marathon, name, marathonapi.VolumeSettings{Host: host, Size: int64(volume.Size)})
		}
		return err
	}
	if slices.ContainsFunc(existing, func(other compose.Volume) bool { return other.ID == name }) {
		return errors.New("it was created meanwhile, and is not replaced")
	}
	if volume.Folder == "" {
		if _, err = p.volumeClient().RestoreVolume(ctx, name, marathonapi.VolumeSettings{Host: volume.AgentID}, nil); err != nil {
			return fmt.Errorf("%w; to continue without the files in %s on %s, first run `troupe volume create %s --host=HOST`", err, volume.HostPath, volume.Host, name)
		}
		return nil
	}
	settings := marathonapi.VolumeSettings{Size: int64(volume.Size), SourceDigest: compose.DigestOf(volume.Folder)}
	if settings.Host, err = p.project.HostOf(ctx, cluster, name, existing); err != nil {
		return err
	}
	return withArchive(volume.Folder, func(archive io.Reader) error {
		_, err := p.volumeClient().RestoreVolume(ctx, name, settings, archive)
		return err
	})
}

// withArchive calls send with the archive of a file or folder.
func withArchive(path string, send func(archive io.Reader) error) error {
	archive, writer := io.Pipe()
	defer archive.Close()
	written := make(chan error, 1)
	go func() {
		err := writeArchive(writer, path)
		written <- err
		writer.CloseWithError(err)
	}()
	err := send(archive)
	select {
	case cause := <-written:
		if errors.Is(cause, errStillWritten) { // The error of the transfer would blame the agent.
			return cli.Refused(cause)
		}
	default:
	}
	return err
}

var errStillWritten = errors.New("changed while it was copied, so the copy could be damaged; stop the program that writes there, " +
	"for example with `docker compose stop`, and run the command again")

// fileState changes when a file is written.
type fileState struct{ size, modified int64 }

// fileStates returns the states of a file, or of everything in a folder, by path. It omits what it can't read.
func fileStates(root string) map[string]fileState {
	states := map[string]fileState{}
	root, _ = filepath.EvalSymlinks(root)
	filepath.WalkDir(root, func(path string, _ fs.DirEntry, _ error) error {
		if info, err := os.Lstat(path); err == nil {
			states[path] = fileState{info.Size(), info.ModTime().UnixNano()}
		}
		return nil
	})
	return states
}

// writeArchive writes the contents of a folder, or one file, in the format tar, with owners and modes. It fails before the end of
// the archive if the files have changed meanwhile, because a database can't recover from files of different moments.
func writeArchive(to io.Writer, path string) error {
	before := fileStates(path)
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	header, err := tar.FileInfoHeader(info, "")
	if err != nil {
		return err
	}
	archive := tar.NewWriter(to)
	if info.IsDir() {
		header.Name = "./"
		err = cmp.Or(archive.WriteHeader(header), archive.AddFS(os.DirFS(path)))
	} else {
		err = cmp.Or(archive.WriteHeader(header), copyFile(archive, path))
	}
	if !maps.Equal(before, fileStates(path)) {
		return fmt.Errorf("%s %w", path, errStillWritten)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return archive.Close()
}

func copyFile(to io.Writer, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = io.Copy(to, file)
	return err
}
