package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/units"
)

func newDeleteCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "delete NAME:TAG|NAME@DIGEST...",
		Short: "Delete tags and images that nothing uses",
		Long:  "Delete a tag, and its image unless that has other tags or users. With a digest, delete the image and all its tags.",
		Example: `  troupe image delete shop/web:41
  troupe image delete shop/web@1a2b3c4d5e6f`,
		Args: cli.Arguments(1, cli.Any, "an image such as shop/web:41"),
	}
	cli.AtLeader(command, flags.On(command.Flags()), imageapi.TaggedNames,
		func(command *cobra.Command, leader cli.Endpoint, args []string) (failed error) {
			for _, typed := range args {
				var removal images.Removal
				name, err := completeName(command.Context(), leader, strings.TrimPrefix(typed, "/"))
				if err == nil {
					err = imageapi.Call(command.Context(), leader, http.MethodDelete,
						images.Path+strings.TrimPrefix(name.String(), images.Host), nil, &removal)
				}
				if failed = errors.Join(failed, err); err == nil {
					printRemoval(command.OutOrStdout(), removal, false)
				}
			}
			return failed
		})
	return command
}

// completeName also accepts the short digests of `troupe image list`.
func completeName(ctx context.Context, leader cli.Endpoint, typed string) (images.Name, error) {
	rest, digest, hasDigest := strings.Cut(typed, "@")
	name, err := images.Parse(rest)
	switch {
	case err != nil:
		return name, cli.UsageError{Err: err}
	case !hasDigest && name.Tag == "":
		return name, cli.UsageError{Err: fmt.Errorf("expected a tag or a digest, such as %s:latest; see `troupe image list`", name.Repository)}
	case !hasDigest || images.IsDigest(digest):
		name.Digest = digest
		return name, nil
	}
	all, err := imageapi.List(ctx, leader)
	if err != nil {
		return name, err
	}
	at := slices.IndexFunc(all.Images, func(one images.Image) bool {
		return one.Repository == name.Repository && shortDigest(one) == strings.TrimPrefix(digest, "sha256:")
	})
	if at < 0 {
		return name, cli.NotFound(fmt.Errorf("%s has no image with the digest %q; see `troupe image list`", name.Repository, digest))
	}
	name.Digest = all.Images[at].Digest
	return name, nil
}

func newPruneCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "prune [GROUP|REPOSITORY]",
		Short: "Delete old images to free disk space",
		Long: `Delete the images without tags and users. With --keep, delete all but the newest images of each repository, with their tags. Apps
can then no longer be rolled back to those. The images of current definitions and running tasks always stay.

The hosts also delete their unused copies of images, except for those of jobs and of the current and the previous working versions of
apps. Without an argument, this includes the images of other registries.`,
		Example: "  troupe image prune shop --keep=5 --dry_run",
		Args:    cli.Arguments(0, 1, ""),
	}
	set := flags.On(command.Flags())
	keep := set.Uint16("keep", 0, "number of images to keep in each repository (default: all that have a tag or a user)")
	dryRun, yes := set.Bool("dry_run", false, "only show what would be deleted"), set.BoolP("yes", "y", false, "don't ask for confirmation")
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) (err error) {
		var request images.Prune
		if request.Below, err = scopeIn(args); err != nil {
			return err
		}
		if set.Changed("keep") {
			request.Keep = new(int(*keep))
		}
		prune := func(dryRun bool) (removal images.Removal, err error) {
			request.DryRun = dryRun
			if err = imageapi.Call(command.Context(), leader, http.MethodPost, images.PrunePath, request, &removal); err == nil {
				printRemoval(command.OutOrStdout(), removal, dryRun)
			}
			return removal, err
		}
		if !*dryRun && !*yes && (terminal.IsAttended() || request.Keep != nil) {
			planned, err := prune(true)
			if err != nil || len(planned.Images)+copiesIn(planned) == 0 {
				return err
			}
			if err := confirmRemoval(planned); err != nil {
				return err
			}
		}
		_, err = prune(*dryRun)
		return err
	})
	return command
}

// copiesIn returns the number of images that the hosts remove.
func copiesIn(removal images.Removal) (copies int) {
	for _, host := range removal.Hosts {
		copies += host.Images
	}
	return copies
}

// confirmRemoval asks only about pushed images, because the hosts can pull their copies again.
func confirmRemoval(planned images.Removal) error {
	switch {
	case len(planned.Images) == 0:
		return nil
	case !terminal.IsAttended():
		return cli.UsageError{Err: errors.New("nothing was deleted; without a terminal, --keep needs --yes")}
	}
	return terminal.Confirm("Delete " + imageapi.Count(len(planned.Images), "image") + "?")
}

func printRemoval(out io.Writer, removal images.Removal, dryRun bool) {
	deleted, freed := "deleted", "freed"
	if dryRun {
		deleted, freed = "would delete", "would free"
	}
	for _, one := range removal.Images {
		fmt.Fprintln(out, deleted, describe(one))
		for _, user := range one.Users {
			fmt.Fprintln(out, cli.Printable("  this ends the rollback of "+user.ID+" to the version "+user.Version))
		}
	}
	for _, host := range removal.Hosts {
		if host.Images > 0 {
			fmt.Fprintln(out, deleted, imageapi.Count(host.Images, "unused image"), "on", cli.Printable(host.Hostname))
		}
		if host.Error != "" {
			fmt.Fprintln(out, cli.Printable("unused images may remain on "+host.Hostname+": "+host.Error))
		}
	}
	switch {
	case removal.Untagged != "":
		fmt.Fprintf(out, "deleted the tag %s; its image has other tags or users\n", cli.Printable(removal.Untagged))
	case len(removal.Images) > 0:
		fmt.Fprintln(out, freed, units.FormatSize(removal.Bytes), "on each master")
	case copiesIn(removal) == 0:
		fmt.Fprintln(out, "nothing to delete")
	}
}
