// Package image contains the command `troupe image`.
package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/units"
)

// Commands returns `troupe image`.
func Commands() []*cobra.Command {
	command := &cobra.Command{
		Use:   "image",
		Short: "Store container images on the masters",
		Long: `The masters store images, so that you need no registry. Definitions name the image shop/web:42 as troupe.internal/shop/web:42.
It belongs to the group /shop, and only tasks of that group and its subgroups can run it.`,
	}
	command.AddCommand(newPushCommand(), newListCommand(), newDeleteCommand(), newPruneCommand())
	return []*cobra.Command{command}
}

// hostInName matches a host with a port, or an IP address. Other names with dots can be groups.
var hostInName = pattern.Of(`:\d+$|^\d+(\.\d+){3}$`)

func newPushCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "push NAME[:TAG]",
		Short: "Send an image from Docker, Podman or an archive to the masters",
		Long:  "Send the layers of an image that the masters lack, and print its name with its digest. Repeat an interrupted command to continue it.",
		Example: `  troupe image push shop/web:42
  troupe image push shop/web:42 --from=web.tar
  troupe image push shop/web:42 --build=.`,
		Args: cli.Arguments(1, 1, "a name such as shop/web:42"),
	}
	set := flags.On(command.Flags())
	from := set.Path("from", "", "local image, or archive of docker save or in the OCI format; -: standard input (default: the image NAME:TAG)")
	settings := imageapi.DefineBuild(set)
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		ctx, log, target := command.Context(), command.ErrOrStderr(), strings.TrimPrefix(args[0], "/")
		name, err := images.Parse(target)
		switch host, rest, hasSlash := strings.Cut(target, "/"); {
		case hasSlash && hostInName().MatchString(host):
			return cli.UsageError{Err: fmt.Errorf("expected a name without a host; use `troupe image push %s --from=%s`", cli.Printable(rest), cli.Printable(cmp.Or(*from, target)))}
		case err != nil:
			return cli.UsageError{Err: err}
		case name.Digest != "":
			return cli.UsageError{Err: errors.New("expected a name without a digest, such as shop/web:42")}
		case set.Changed("from") && *from == "":
			return cli.UsageError{Err: errors.New("flag --from: expected an image or an archive")}
		case set.Changed("from") && set.Changed("build"):
			return cli.UsageError{Err: errors.New("--from and --build can't be used together")}
		}
		build, err := settings.Read(name.Repository)
		var pushed imageapi.Pushed
		if build != nil {
			pushed, err = build.Run(ctx, leader, log, target, true)
		} else if err == nil {
			pushed, err = pushExisting(command, leader, name, target, *from, *settings.Platform)
		}
		if err == nil {
			notePinnedApps(ctx, leader, log, name)
			_, err = fmt.Fprintln(command.OutOrStdout(), pushed)
		}
		return err
	})
	return command
}

// pushExisting pushes the image of --from, or else the local image with the typed name.
func pushExisting(command *cobra.Command, leader cli.Endpoint, name images.Name,
	typed, from, givenPlatform string) (imageapi.Pushed, error) {
	ctx := command.Context()
	platform, err := imageapi.ChoosePlatform(ctx, leader, givenPlatform)
	if err == nil {
		err = imageapi.Repository{Leader: leader, Name: name.Repository}.CheckPush(ctx)
	}
	if err != nil {
		return imageapi.Pushed{}, err
	}
	var files imageapi.Scratch
	defer files.Close()
	var image imageapi.Source
	if from == "" {
		image, err = imageapi.EngineSource(ctx, typed, &files)
	} else {
		image, err = imageapi.FindSource(ctx, from, command.InOrStdin(), &files)
	}
	if err != nil {
		return imageapi.Pushed{}, err
	}
	return imageapi.PushImage(ctx, leader, command.ErrOrStderr(), image, platform, name, true)
}

// shortDigest returns the beginning of a digest, as Docker prints it.
func shortDigest(one images.Image) string {
	return fmt.Sprintf("%.12s", strings.TrimPrefix(one.Digest, "sha256:"))
}

var columns = []cli.Column[images.Image]{
	{Name: "REPOSITORY", Text: func(one images.Image) string { return one.Repository }},
	{Name: "TAGS", Text: func(one images.Image) string { return strings.Join(one.Tags, ",") }},
	{Name: "DIGEST", Text: shortDigest},
	{Name: "SIZE", Text: func(one images.Image) string { return units.FormatSize(one.Bytes) }, Right: true},
	{Name: "AGE", Text: func(one images.Image) string { return cli.Age(float64(one.Pushed.Unix())) }, Right: true},
	{Name: "USERS", Text: describeUsers},
}

// describeUsers names each app or job once.
func describeUsers(one images.Image) string {
	var named, texts []string
	for _, kind := range [][2]string{{images.App, ""}, {images.Job, "job "}, {"framework", "framework "}, {images.Task, "task of "}, {images.Version, "rollback of "}, {images.Revision, "revision of "}} {
		for _, user := range one.Users {
			if user.Kind == kind[0] && !slices.Contains(named, user.ID) {
				named, texts = append(named, user.ID), append(texts, kind[1]+user.ID)
			}
		}
	}
	if texts == nil && !one.Expires.IsZero() {
		return "none; expires on " + one.Expires.Local().Format(time.DateOnly)
	}
	return strings.Join(texts, ", ")
}

// scopeIn returns the group or repository in an optional argument.
func scopeIn(args []string) (string, error) {
	if len(args) == 0 || args[0] == "/" {
		return "", nil
	}
	scope := strings.Trim(strings.TrimPrefix(args[0], images.Host+"/"), "/")
	if images.CheckRepository(scope+"/any") != nil {
		return "", cli.UsageError{Err: fmt.Errorf("expected a group or a repository such as shop or shop/web, got %q", args[0])}
	}
	return scope, nil
}

func newListCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "list [GROUP|REPOSITORY]", Short: "List the stored images with their sizes and users", Args: cli.Arguments(0, 1, "")})
	set := flags.On(command.Flags())
	listing := cli.DefineListing(set)
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		scope, err := scopeIn(args)
		if err != nil {
			return err
		}
		return listing.Print(command, func(ctx context.Context) (cli.Listed, error) {
			all, err := imageapi.List(ctx, leader)
			shown := slices.DeleteFunc(append([]images.Image{}, all.Images...), func(one images.Image) bool {
				return scope != "" && !strings.HasPrefix(one.Repository+"/", scope+"/")
			})
			if all.UsersUnknown != "" {
				fmt.Fprintln(command.ErrOrStderr(), "warning: users may be missing:", cli.Printable(all.UsersUnknown))
			}
			listed := cli.Listed{Objects: shown, Table: func(out io.Writer) error {
				err := cli.WriteTable(out, columns, shown, false)
				if err == nil && len(shown) > 1 && len(shown) == len(all.Images) {
					_, err = fmt.Fprintf(out, "\n%s on each master; images share layers\n", units.FormatSize(all.Bytes))
				}
				return err
			}}
			for _, one := range shown {
				listed.Names = append(listed.Names, images.Name{Repository: one.Repository, Digest: one.Digest}.String())
				if one.Incomplete {
					fmt.Fprintf(command.ErrOrStderr(), "warning: no reachable master has all files of %s; push it again\n", describe(one))
				}
			}
			return listed, err
		})
	})
	return command
}

// describe returns a short name that `troupe image delete` accepts, and the tags.
func describe(one images.Image) string {
	name := one.Repository + "@" + shortDigest(one)
	if len(one.Tags) > 0 {
		name += " (" + strings.Join(one.Tags, ", ") + ")"
	}
	return cli.Printable(name)
}
