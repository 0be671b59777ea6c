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
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/secret"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon/appid"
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
	if err := errors.Join(p.project.unreadable...); err != nil || len(p.project.values) == 0 {
		return nil, err
	}
	leader, err := p.leader(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range sortedKeys(p.project.values) {
		info, err := secret.Compare(ctx, leader, name, p.project.values[name])
		if err != nil {
			return nil, fmt.Errorf("secret %s: %w", name, err)
		}
		if secret.IsRejected(ctx, p.marathon, info) {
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

func (p planner) planVolumes(ctx context.Context) (changes []change, err error) {
	if len(p.project.folderUses)+len(p.project.external)+len(p.project.anchors) == 0 {
		return nil, nil
	}
	existing, err := apps.VolumesOf(ctx, p.marathon.Service)
	if err != nil {
		return nil, err
	}
	exists := func(name string) bool {
		return slices.ContainsFunc(existing, func(v apps.Volume) bool { return v.ID == name })
	}
	for _, name := range sortedKeys(p.project.external) {
		if !exists(name) {
			err = errors.Join(err, fmt.Errorf("%s: the external volume %s doesn't exist; create it with: troupe volume create %[2]s", p.project.external[name], name))
		}
	}
	for _, name := range sortedKeys(p.project.anchors) {
		if a := p.project.anchors[name]; a.agent != "" && !exists(name) {
			changes = append(changes, change{Kind: filledVolume, ID: name, Action: create, Note: "keeps the users of " + a.path + " on " + a.host})
		}
	}
	p.project.labelSteps(existing)
	for _, volume := range existing {
		if _, isOfFolder := p.project.folderUses[volume.ID]; isOfFolder {
			err = errors.Join(err, p.project.checkFolder(volume))
		}
	}
	for _, name := range sortedKeys(p.project.folders) {
		if exists(name) {
			continue
		}
		folder := p.project.relative(p.project.folders[name])
		if unreadable := checkReadable(p.project.folders[name]); unreadable != nil {
			err = errors.Join(err, fmt.Errorf("fill the volume %s from %s: %w", name, folder, unreadable))
		}
		filled := change{Kind: filledVolume, ID: name, Action: create, Note: "filled from " + folder}
		if former := formerVolume(existing, name); former != "" {
			filled.Warnings = []string{fmt.Sprintf("lacks what was written to %s, which matters only if this project was formerly in the group %s; "+
				"in that case, continue with --group=%[2]s", former, path.Dir(former))}
		}
		changes, p.project.filled = append(changes, filled), append(p.project.filled, name)
	}
	return changes, err
}

// formerVolume returns the unused volume that a new one may have been before its project was renamed; empty if there is none.
// A project that already has volumes was not renamed.
func formerVolume(existing []apps.Volume, name string) string {
	var last apps.Volume
	for _, other := range existing {
		if path.Dir(other.ID) == path.Dir(name) {
			return ""
		}
		if path.Base(other.ID) == path.Base(name) && len(other.Apps) == 0 && other.LastUsedAt > last.LastUsedAt {
			last = other
		}
	}
	return last.ID
}

// checkReadable returns an error unless a file, or everything in a folder, can be copied.
func checkReadable(root string) error {
	root, err := filepath.EvalSymlinks(root)
	if err != nil {
		return err
	}
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case entry.Type().IsRegular():
			var file *os.File
			if file, err = os.Open(path); err == nil {
				return file.Close()
			}
		case entry.IsDir(), entry.Type() == fs.ModeSymlink:
			return nil
		default:
			return fmt.Errorf("%s is a socket, pipe or device, which can't be copied; stop the program that uses it, and remove it", path)
		}
		return fmt.Errorf("%w; run the command as a user who can read all its files", err)
	})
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
	existing, err := apps.VolumesOf(ctx, p.marathon.Service)
	if err != nil {
		return err
	}
	settings := apps.VolumeSettings{Size: int64(p.project.volumeSize), Host: p.project.gpuAgent}
	for _, other := range existing {
		if other.ID == name {
			return errors.New("it was created meanwhile, and is not replaced")
		}
		if other.IsCurrent() && appid.Parent(other.Name) == p.project.group {
			settings.Host = other.Host
		}
	}
	if a := p.project.anchors[name]; a != nil {
		if _, err = apps.RestoreVolume(ctx, p.marathon, name, apps.VolumeSettings{Host: a.agent}, nil); err != nil {
			return fmt.Errorf("%w; to continue without the files in %s on %s, first run `troupe volume create %s --host=HOST`", err, a.path, a.host, name)
		}
		return nil
	}
	host, err := p.hostOfUsers(ctx, name, existing)
	if err != nil {
		return err
	}
	settings.Host = cmp.Or(host, settings.Host)
	archive, writer := io.Pipe()
	defer archive.Close()
	written := make(chan error, 1)
	go func() {
		err := writeArchive(writer, p.project.folders[name])
		written <- err
		writer.CloseWithError(err)
	}()
	_, err = apps.RestoreVolume(ctx, p.marathon, name, settings, archive)
	select {
	case cause := <-written:
		if errors.Is(cause, errStillWritten) { // The error of the transfer would blame the agent.
			return cli.Refused(cause)
		}
	default:
	}
	return err
}

// hostOfUsers returns the host that the services of a new volume need: that of their other volumes, or else the one on which
// clients reach their published ports. It is empty if any host will do.
func (p planner) hostOfUsers(ctx context.Context, name string, existing []apps.Volume) (string, error) {
	users, names := p.project.companions(name)
	if other := lastUsed(slices.DeleteFunc(slices.Clone(existing), func(v apps.Volume) bool { return !v.IsCurrent() || v.Host == "" }),
		func(other string) bool { return slices.Contains(names, other) }); other != nil {
		return other.Host, nil
	}
	for _, one := range users {
		if p.project.gpuAgent != "" || !isPublished(one.fields) || !isPublished(p.project.stored[one.id]) {
			continue
		}
		hosts := map[string]string{}
		if err := p.marathon.AddHosts(ctx, one.id, hosts); err != nil {
			return "", err
		}
		if len(hosts) == 1 && fmt.Sprint(listAt(one.fields, "constraints")) == fmt.Sprint(listAt(p.project.stored[one.id], "constraints")) {
			return sortedKeys(hosts)[0], nil
		}
	}
	return "", nil
}

// companions returns the services that must run on the host of a volume, and the full names of all their volumes.
func (c *compose) companions(volume string) (users []definition, names []string) {
	names = []string{volume}
	for i := 0; i < len(names); i++ {
		for _, one := range c.apps {
			if mountPath(one.id, one.fields, names[i]) == "" || slices.ContainsFunc(users, func(user definition) bool { return user.id == one.id }) {
				continue
			}
			users = append(users, one)
			for _, mount := range listAt(one.fields, "container", "volumes") {
				if name, _ := field(mount, "persistent", "name").(string); name != "" {
					names = append(names, appid.Volume(one.id, name))
				}
			}
		}
	}
	return users, names
}

// isPublished reports whether an app has a fixed port of its host.
func isPublished(app object) bool {
	return slices.ContainsFunc(listAt(app, "container", "portMappings"), func(mapping any) bool {
		port := field(mapping, "hostPort")
		return port != nil && fmt.Sprint(port) != "0"
	})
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
		info, err := secret.Compare(ctx, leader, c.ID, p.project.values[c.ID])
		if err != nil {
			return fmt.Errorf("%s: %w", c.title(), err)
		}
		var outdated []apps.Definition
		for _, id := range outdatedApps(info) {
			if p.project.newSecrets[id] == nil {
				outdated = append(outdated, apps.Definition{ID: id})
			}
		}
		err = apps.Restart(ctx, p.marathon, out, outdated, func(one apps.Definition) { fmt.Fprintln(out, "app "+cli.Printable(one.ID)+": restarted") })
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
		if field(one.fields, "labels", apps.PublishedPortsLabel) != nil {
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
