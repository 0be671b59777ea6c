package volume

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/consequence"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// This file notices when a backup or a restore has probably got the wrong name or the wrong file.

// archiveHead is enough for the global headers at the beginning of an archive.
const archiveHead = 4096

// originOf returns the volume that an uncompressed archive names, if any, and whether it is an archive. It reads nothing from a pipe.
func originOf(archive io.ReaderAt) (volume string, isArchive bool) {
	for entries := tar.NewReader(io.NewSectionReader(archive, 0, archiveHead)); ; isArchive = true {
		header, err := entries.Next()
		if err != nil || header.Typeflag != tar.TypeXGlobalHeader {
			return "", isArchive || err == nil
		}
		if name, found := strings.CutPrefix(header.PAXRecords["comment"], namedvolume.ArchiveComment); found {
			return name, true
		}
	}
}

// confirmOverwrite asks on a terminal before a backup replaces a file that is no earlier archive of its volume. Scripts get a warning.
func confirmOverwrite(out io.Writer, name, volume string) error {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() || info.Size() == 0 || name == "-" {
		return nil
	}
	confirm := func(reason string) error {
		if !terminal.IsAttended() {
			fmt.Fprintf(out, "warning: the backup replaces %s, %s\n", name, reason)
		}
		return terminal.Confirm("Replace " + name + ", " + reason + "?")
	}
	file, err := os.Open(name)
	if err != nil {
		return confirm("which you can't read")
	}
	defer file.Close()
	switch origin, isArchive := originOf(file); {
	case !isArchive:
		return confirm("which is no archive of a volume")
	case origin != "" && origin != volume:
		return confirm("which is an archive of " + cli.Printable(origin))
	}
	return nil
}

// emptyArchiveLimit is enough for the folders of a volume without files. A larger archive counts as one with files.
const emptyArchiveLimit = 256 << 10

// findFile reports whether an archive has an entry that isn't a folder. The error is nil if it has found one, or has read all entries.
func findFile(archive io.Reader) (bool, error) {
	for entries := tar.NewReader(archive); ; {
		switch header, err := entries.Next(); {
		case err == io.EOF:
			return false, nil
		case err != nil:
			return false, err
		case header.Typeflag != tar.TypeDir && header.Typeflag != tar.TypeXGlobalHeader:
			return true, nil
		}
	}
}

// checkEmpty warns of an archive without files, and refuses it if it would replace one with files. The agent refuses the backup of an
// emptied volume only if no task can have removed the files. The result has the whole archive.
func checkEmpty(warnings io.Writer, archive io.Reader, name, volume string) (io.Reader, error) {
	head, err := io.ReadAll(io.LimitReader(archive, emptyArchiveLimit))
	if err != nil {
		return nil, err
	}
	whole := io.MultiReader(bytes.NewReader(head), archive)
	if found, err := findFile(bytes.NewReader(head)); found || err != nil || len(head) == emptyArchiveLimit {
		return whole, nil
	}
	if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() && name != "-" {
		if former, err := os.Open(name); err == nil { // confirmOverwrite has asked about an unreadable file.
			defer former.Close()
			if found, _ := findFile(former); found {
				return nil, cli.Refused(fmt.Errorf("%s is not replaced, because it has files, and the volume %s has none; if they were removed on purpose, "+
					"choose a new file, or remove this one", name, cli.Printable(volume)))
			}
		}
	}
	fmt.Fprintf(warnings, "warning: the volume %s has no files, so the archive is empty\n", cli.Printable(volume))
	return whole, nil
}

// checkTarget prints a note if a restore creates a volume. If it gives an existing one the files of another, it asks on a terminal,
// and otherwise prints a warning. The archive can be nil.
func checkTarget(ctx context.Context, c volumes.Client, out io.Writer, name string, archive io.Reader) error {
	found, err := c.Volumes(ctx)
	if err != nil || strings.Contains(name, "@") {
		return nil // The restore reports the error.
	}
	if !slices.ContainsFunc(found, func(v marathonapi.Volume) bool { return v.Name == name }) {
		fmt.Fprintln(out, cli.Printable("note: this creates the volume "+name+", which doesn't exist yet"+similarVolume(name, found)))
		return nil
	}
	file, isFile := archive.(io.ReaderAt)
	if !isFile {
		return nil
	}
	if origin, _ := originOf(file); origin != "" && origin != name {
		text := cli.Printable("this is an archive of " + origin + ", not of " + name)
		if terminal.IsAttended() {
			return terminal.Confirm("Continue, although " + text + "?")
		}
		fmt.Fprintln(out, "warning:", text)
	}
	return nil
}

// similarVolume returns the suggestion for an unknown name, as a suffix; empty if there is none.
func similarVolume(name string, volumes []marathonapi.Volume) string {
	var names, namesakes []string
	for _, volume := range volumes { // A similar name in another group belongs to another project.
		if slices.Contains(volume.Apps, name) {
			return " (the app " + name + " has the volume " + volume.Name + ")"
		} else if path.Dir(volume.Name) == path.Dir(name) {
			names = append(names, volume.Name)
		} else if "/"+path.Base(volume.Name) == name && !slices.Contains(namesakes, volume.Name) {
			namesakes = append(namesakes, volume.Name)
		}
	}
	similar := cli.DidYouMean(name, names)
	if similar == "" && len(namesakes) == 1 { // The group is missing.
		return " (did you mean " + namesakes[0] + "?)"
	}
	return similar
}

// warnOfPlacement names what can keep the apps of a restored volume from starting on its host. The restore has succeeded, so
// failed requests are ignored.
func warnOfPlacement(ctx context.Context, c volumes.Client, warnings io.Writer, restored marathonapi.Volume) {
	all, _ := c.Volumes(ctx)
	for _, id := range restored.Apps {
		for _, other := range all {
			if other.IsCurrent() && other.Host != "" && other.Host != restored.Host && slices.Contains(other.Apps, id) && !other.IsOfOtherMember(restored) {
				fmt.Fprintln(warnings, cli.Printable(fmt.Sprintf("warning: %s can't start until its volume %s is also moved from %s to %s", id, other.Name, other.Host, restored.Host)))
			}
		}
		if app, err := c.App(ctx, id); err == nil && len(app.Constraints) > 0 {
			fmt.Fprintln(warnings, cli.Printable(fmt.Sprintf("note: %s starts only if %s meets its constraints %v; see `troupe why %[1]s`", id, restored.Host, app.Constraints)))
		}
	}
}

// warnOfOtherVolumes names the other volumes of a volume's apps, for a command that treats only this one. Without the list, it prints nothing.
func warnOfOtherVolumes(ctx context.Context, c volumes.Client, warnings io.Writer, volume marathonapi.Volume, advice string) {
	all, _ := c.Volumes(ctx)
	var names []string
	for _, other := range all {
		if other.IsCurrent() && other.Name != volume.Name && !other.IsOfOtherMember(volume) &&
			slices.ContainsFunc(other.Apps, func(id string) bool { return slices.Contains(volume.Apps, id) }) {
			names = append(names, other.Name)
		}
	}
	if names != nil {
		fmt.Fprintln(warnings, cli.Printable(fmt.Sprintf("warning: the apps of %s also use %s. If the volumes must fit together, as a database and its log do, %s",
			volume.Name, strings.Join(names, ", "), advice)))
	}
}

func printWarnings(out io.Writer, all []*consequence.Consequence) {
	for _, c := range all {
		fmt.Fprintln(out, "warning: "+cli.Printable(c.Text))
	}
}

// otherHostPaths names each path of the host to which an app or a job of the volumes writes, because archives and moves leave it out.
// The volume that keeps a Compose service on its host even has no files at all.
func otherHostPaths(ctx context.Context, c volumes.Client, scheduled map[string][]*chronos.JobStatus,
	found ...marathonapi.Volume) (left []*consequence.Consequence) {
	warned := map[[2]string]bool{}
	for _, volume := range found {
		warn := func(writer, hostPath, mode string) {
			if source := namedvolume.WrittenHostPath(hostPath, mode); path.IsAbs(source) && !warned[[2]string{writer, source}] {
				warned[[2]string{writer, source}] = true
				left = append(left, consequence.New(consequence.LeaveData, source, "%s also writes to %s on its host; these files are not in %s, "+
					"so save or move them yourself", writer, source, volume.Name))
			}
		}
		for _, id := range volume.Apps {
			app, _ := c.App(ctx, id) // Without the definition, the warning is omitted.
			for _, mount := range app.GetContainer().GetVolumes() {
				warn(id, mount.GetHostPath(), mount.GetMode())
			}
		}
		for _, status := range scheduled[volume.Name] {
			for _, mount := range status.Job.Container.Volumes {
				warn("the job "+status.Job.Name, mount.HostPath, mount.Mode)
			}
		}
	}
	return left
}

// jobsByVolume is jobs.ByVolume for warnings, which must not delay a command for long.
func jobsByVolume(ctx context.Context, c volumes.Client) (map[string][]*chronos.JobStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
	defer cancel()
	return jobs.ByVolume(ctx, c.Cluster)
}
