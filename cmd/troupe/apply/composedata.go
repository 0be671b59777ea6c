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
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/compose"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/secret"
	"github.com/troupe-project/troupe/cmd/troupe/internal/volumes"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file plans and makes the changes that a Compose project needs in addition to its apps: it stores secrets, and fills
// new volumes from folders.

// Kinds of these changes. Their values stay in the project, so a plan with them can't be saved.
const (
	storedSecret = "secret"
	filledVolume = "volume"
)

// planData returns the changes of secrets and volumes.
func (p planner) planData(ctx context.Context) ([]change, error) {
	if p.project == nil || p.withoutCluster {
		return nil, nil
	}
	volumes, err := p.planVolumes(ctx)
	secrets, other := p.planSecrets(ctx)
	return append(secrets, volumes...), errors.Join(err, other)
}

func (p planner) planSecrets(ctx context.Context) (changes []change, err error) {
	if err := errors.Join(p.project.UnreadableSecrets...); err != nil || len(p.project.SecretValues) == 0 {
		return nil, err
	}
	leader, err := p.leader(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range sortedKeys(p.project.SecretValues) {
		info, err := secret.Compare(ctx, leader, name, p.project.SecretValues[name])
		if err != nil {
			return nil, fmt.Errorf("secret %s: %w", name, err)
		}
		if isUntried(info) || secret.IsRejected(ctx, p.marathon, info) {
			p.project.rejected = append(p.project.rejected, name)
		}
		c := change{Kind: storedSecret, ID: name, Action: modify, Note: "changed", newValue: !info.Unchanged}
		switch {
		case info.Unchanged && len(outdatedApps(info)) == 0:
			continue
		case info.Unchanged:
			c.Note = "instances still have an earlier value"
		case info.Changed == 0:
			c.Action, c.Note = create, ""
		}
		changes = append(changes, c)
	}
	return changes, nil
}

// outdatedApps returns the apps with tasks that have an earlier value of a secret.
func outdatedApps(info *local.SecretInfo) (ids []string) {
	for _, user := range info.GetUsers() {
		if user.Outdated > 0 && user.Kind == app {
			ids = append(ids, user.Id)
		}
	}
	return ids
}

// isUntried reports whether an interrupted command has stored the value of a secret, and all tasks still have the previous one.
func isUntried(info *local.SecretInfo) bool {
	hasNewTasks := func(user *local.SecretUser) bool { return user.Tasks > user.Outdated }
	return info.Unchanged && info.HasPrevious && len(outdatedApps(info)) > 0 && !slices.ContainsFunc(info.Users, hasNewTasks)
}

func (p planner) planVolumes(ctx context.Context) (changes []change, err error) {
	volumes, err := p.project.PlanVolumes(ctx, composeCluster{planner: p})
	for _, volume := range volumes {
		p.project.newVolumes[volume.Name] = volume
		changes = append(changes, change{Kind: filledVolume, ID: volume.Name, Action: create, Note: volume.Note, Warnings: volume.Warnings})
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
	cluster, volume := composeCluster{planner: p}, p.project.newVolumes[name]
	existing, err := cluster.Volumes(ctx)
	if err != nil {
		return err
	}
	if volume.ForJob {
		host, err := p.project.HostOf(ctx, cluster, name, existing)
		if err == nil {
			_, err = volumes.Create(ctx, marathonapi.Of(p.marathon.Service), name, marathonapi.VolumeSettings{Host: host, Size: int64(volume.Size)})
		}
		return err
	}
	if slices.ContainsFunc(existing, func(other compose.Volume) bool { return other.ID == name }) {
		return errors.New("it was created meanwhile, and is not replaced")
	}
	if volume.Folder == "" {
		if _, err = volumes.RestoreArchive(ctx, marathonapi.Of(p.marathon.Service), name, marathonapi.VolumeSettings{Host: volume.AgentID}, nil); err != nil {
			return fmt.Errorf("%w; to continue without the files in %s on %s, first run `troupe volume create %s --host=HOST`", err, volume.HostPath, volume.Host, name)
		}
		return nil
	}
	settings := marathonapi.VolumeSettings{Size: int64(volume.Size)}
	if settings.Host, err = p.project.HostOf(ctx, cluster, name, existing); err != nil {
		return err
	}
	archive, writer := io.Pipe()
	defer archive.Close()
	written := make(chan error, 1)
	go func() {
		err := writeArchive(writer, volume.Folder)
		written <- err
		writer.CloseWithError(err)
	}()
	_, err = volumes.RestoreArchive(ctx, marathonapi.Of(p.marathon.Service), name, settings, archive)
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

// restartOutdated restarts the apps that still have earlier values of the stored secrets, except for the services that apply
// updates for them.
func (p planner) restartOutdated(ctx context.Context, out io.Writer, stored []change) error {
	for _, c := range stored {
		leader, err := p.leader(ctx)
		if err != nil {
			return err
		}
		info, err := secret.Compare(ctx, leader, c.ID, p.project.SecretValues[c.ID])
		if err != nil {
			return fmt.Errorf("%s: %w", c.title(), err)
		}
		var outdated []apps.Definition
		for _, id := range outdatedApps(info) {
			if p.project.NewSecrets[id] == nil {
				outdated = append(outdated, apps.Definition{ID: id})
			}
		}
		err = apps.Restart(ctx, p.marathon, out, c.ID, outdated, func(one apps.Definition) { fmt.Fprintln(out, "app "+cli.Printable(one.ID)+": restarted") })
		if cli.StatusOf(cli.ForScripts(err)) == cli.StatusNotRunning {
			err = fmt.Errorf("%w\nCorrect the value and run the command again, or restore the previous one: troupe secret rollback %s", err, c.ID)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", c.title(), err)
		}
	}
	return nil
}

// printAddresses lists the published ports of a project's instances.
func (p planner) printAddresses(ctx context.Context, out io.Writer) {
	for _, one := range p.project.apps {
		published := slices.DeleteFunc(slices.Clone(listAt(one.fields, "container", "portMappings")), func(port any) bool { return field(port, "hostPort") == nil })
		if len(published) == 0 {
			continue
		}
		var shown struct {
			App struct {
				Tasks []struct {
					Host  string
					Ports []int
				}
			}
		}
		if p.marathon.Get(ctx, builtin.AppPath(one.id, ""), &shown) != nil {
			continue // The change is complete, and `troupe app show` lists the ports too.
		}
		for _, task := range shown.App.Tasks {
			for i, port := range task.Ports[:min(len(task.Ports), len(published))] {
				host, _ := field(published[i], "hostIp").(string)
				if host == "" {
					host = publishedOn(ctx, task.Host, port)
				}
				address := net.JoinHostPort(host, strconv.Itoa(port))
				if field(published[i], "hostIp") != nil { // The address doesn't name the host.
					address += " on " + task.Host
				}
				fmt.Fprintf(out, "app %s: %s://%s\n", one.id, schemeOf(published[i]), cli.Printable(address))
			}
		}
	}
}

// warnOfUnservedPorts names the ports of a project that no balancer serves.
func (p planner) warnOfUnservedPorts(ctx context.Context, out io.Writer) {
	if p.project == nil {
		return
	}
	for _, one := range p.project.apps {
		if field(one.fields, "labels", pb.PublishedPortsLabel) != nil {
			p.marathon.WarnOfUnservedPorts(ctx, out, one.id)
		}
	}
}

// publishedOn returns the name or address at which a port of a host is published. If the host is this machine, and a
// program such as Marathon has the port on 127.0.0.1, it is one of the other addresses.
func publishedOn(ctx context.Context, host string, port int) string {
	if found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip4", host); len(found) == 0 || !found[0].IsLoopback() {
		return host
	}
	listener, err := net.Listen("tcp4", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err == nil {
		listener.Close()
	}
	if !errors.Is(err, syscall.EADDRINUSE) {
		return host
	}
	addresses, _ := net.InterfaceAddrs()
	for _, address := range addresses {
		if network, ok := address.(*net.IPNet); ok && network.IP.To4() != nil && !network.IP.IsLoopback() {
			return network.IP.String()
		}
	}
	return host
}

// schemeOf guesses the protocol of a port mapping from its port in the container.
func schemeOf(mapping any) string {
	switch port := fmt.Sprint(field(mapping, "containerPort")); {
	case field(mapping, "protocol") == "udp":
		return "udp"
	case port == "443" || port == "8443":
		return "https"
	case slices.Contains([]string{"22", "25", "53", "1883", "3306", "5432", "5672", "6379", "9092", "11211", "27017"}, port):
		return "tcp"
	}
	return "http"
}
