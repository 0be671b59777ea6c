package batch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/rights"
)

// pinImage adds the current digest to the image of a job, so that all its tasks run the same code, whenever and wherever they start.
func pinImage(ctx context.Context, c batchjobs.Client, job *pb.Job) (err error) {
	if job.Image == "" || strings.Contains(job.Image, "@") {
		return nil
	}
	digest, group := preflight.PushedDigest(ctx, c.Leader, job.Image), job.Group
	if digest == "" && group == "" {
		group, err = onlyGroup(ctx, c)
	}
	if digest == "" && err == nil {
		digest, err = preflight.AgentsAt(ctx, c.Leader).ImageDigest(ctx, job.Image, path.Join("/", group), nil)
	}
	if err == nil {
		job.Image += "@" + digest
	}
	return err
}

// uploadFolder replaces the image of a job by one with a folder, which belongs to the job's group.
func uploadFolder(ctx context.Context, c batchjobs.Client, job *pb.Job, folder imageapi.Folder) (err error) {
	if job.Image == "" {
		return cli.UsageError{Err: errors.New("requires --image; a job without one uses the files of its host")}
	}
	if info, err := os.Stat(folder.Path); err == nil && !info.IsDir() {
		return cli.UsageError{Err: fmt.Errorf("expected a folder, but %s is a file", folder.Path)}
	}
	if job.Group == "" {
		if job.Group, err = onlyGroup(ctx, c); err != nil {
			return err
		}
	}
	var entrypoint []string
	if job.Image, entrypoint, err = imageapi.AddFolder(ctx, c.Leader, job.Image, folder, job.Group); err != nil || job.Directory != "" {
		return err
	}
	if job.Upload = imageapi.UploadPath; job.Script == "" { // The shell that copies the folder replaces the entrypoint.
		job.Command = append(entrypoint, job.Command...)
	}
	return nil
}

// onlyGroup returns the group that the queue gives to the user's jobs.
func onlyGroup(ctx context.Context, c batchjobs.Client) (string, error) {
	var own struct{ Levels map[string]rights.Level }
	if err := c.Leader.Get(ctx, "/rights?grants=true", &own); err != nil {
		return "", err
	}
	switch groups := rights.Set(rights.Levels(own.Levels)).Groups(rights.Deployer); len(groups) {
	case 0:
		return "/", nil
	case 1:
		return groups[0], nil
	default:
		return "", fmt.Errorf("the job needs one of your groups: %s; set --group", strings.Join(groups, ", "))
	}
}
