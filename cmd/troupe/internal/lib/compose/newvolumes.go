package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file plans the volumes that must exist before the apps are deployed.

// NewVolume is a named volume to create, or to fill again, before the apps are deployed.
type NewVolume struct {
	Name string // absolute
	Size int    // in MB; 0: not limited
	// Note and Warnings describe it in a plan.
	Note     string
	Warnings []string

	// Folder is the file or folder on this machine that fills it. See HostOf for its host.
	Folder string
	// Replaces is the digest of the file that the volume has now; empty if the volume is new. Loss describes the data that the user must
	// agree to give up; empty if there is none.
	Replaces, Loss string
	// These fields describe an anchor, which has no folder and stays empty. It keeps the services that mount HostPath on the agent AgentID,
	// which runs on Host.
	HostPath, AgentID, Host string
	// ForJob means that the volume is created empty for a job. See HostOf for its host.
	ForJob bool
}

// PlanVolumes returns the volumes to create or to fill again. It warns if a folder has changed after it has filled its volume. It also
// labels the release steps that must run again because their volume was refilled.
func (p *Project) PlanVolumes(ctx context.Context, cluster Cluster) (planned []NewVolume, err error) {
	if len(p.folderUses)+len(p.external)+len(p.anchors)+len(p.Jobs) == 0 {
		return nil, nil
	}
	existing, err := cluster.Volumes(ctx)
	if err != nil {
		return nil, err
	}
	exists := func(name string) bool {
		return slices.ContainsFunc(existing, func(v Volume) bool { return v.ID == name })
	}
	for _, name := range sortedKeys(p.external) {
		if exists(name) {
			continue
		}
		advice := "create it with: troupe volume create " + name
		if other := lastUsed(existing, func(other string) bool { return "/"+ValidName(other) == name }); other != nil { // Docker's name is PROJECT_VOLUME.
			advice = fmt.Sprintf("projects can't share %s, but you can copy it with: troupe volume backup %[1]s - | troupe volume restore %[2]s -", other.Name, name)
		}
		err = errors.Join(err, fmt.Errorf("%s: the external volume %s doesn't exist; %s", p.external[name], name, advice))
	}
	for _, name := range sortedKeys(p.anchors) {
		if a := p.anchors[name]; a.agent != "" && !exists(name) {
			planned = append(planned, NewVolume{Name: name, Note: "keeps the users of " + a.path + " on " + a.host, HostPath: a.path, AgentID: a.agent, Host: a.host})
		}
	}
	p.labelSteps(existing)
	for _, volume := range existing {
		if _, isOfFolder := p.folderUses[volume.ID]; isOfFolder {
			replaced, refused := p.checkFile(ctx, cluster, volume)
			planned, err = append(planned, replaced...), errors.Join(err, refused)
			p.labelFileUsers(volume, replaced != nil)
		}
	}
	for _, name := range sortedKeys(p.folders) {
		if exists(name) {
			continue
		}
		folder := p.relative(p.folders[name])
		if unreadable := checkReadable(p.folders[name]); unreadable != nil {
			err = errors.Join(err, fmt.Errorf("fill the volume %s from %s: %w", name, folder, unreadable))
		}
		filled := NewVolume{Name: name, Size: p.options.VolumeSize, Note: "filled from " + folder, Folder: p.folders[name]}
		if former := formerVolume(existing, name); former != "" {
			filled.Warnings = []string{fmt.Sprintf("lacks what was written to %s, which matters only if this project was formerly in the group %s; "+
				"in that case, continue with --group=%[2]s", former, path.Dir(former))}
		}
		planned, p.filled = append(planned, filled), append(p.filled, name)
	}
	planned, refused := p.planJobVolumes(planned, existing)
	return planned, errors.Join(err, refused)
}

// formerVolume returns an unused volume with the same name in another group; empty if there is none. The project may have been renamed, and
// have its data in that volume. A project that already has volumes was not renamed.
func formerVolume(existing []Volume, name string) string {
	var last Volume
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

// HostOf returns the host name or agent ID for a new volume that has a folder or is for a job; empty if any host will do. The choice
// depends on the volumes that were created before, so existing must contain them.
func (p *Project) HostOf(ctx context.Context, cluster Cluster, volume string, existing []Volume) (string, error) {
	usual := p.gpuAgent
	for _, other := range existing {
		if other.Current && appid.Parent(other.Name) == p.Group {
			usual = other.Host
		}
	}
	needed, err := p.hostOfUsers(ctx, cluster, volume, existing)
	return cmp.Or(needed, usual), err
}

// hostOfUsers returns the host that the services of a new volume need; empty if any host will do. In the order of precedence, that is the
// host of their other volumes, the host in their placement, or the host on which clients reach their published ports.
func (p *Project) hostOfUsers(ctx context.Context, cluster Cluster, name string, existing []Volume) (string, error) {
	users, names := p.companions(name)
	if other := lastUsed(slices.DeleteFunc(slices.Clone(existing), func(v Volume) bool { return !v.Current || v.Host == "" }),
		func(other string) bool { return slices.Contains(names, other) }); other != nil {
		return other.Host, nil
	}
	for _, one := range users {
		if host := pinnedHost(one.Fields); host != "" {
			return host, nil
		}
	}
	for _, one := range users {
		if p.gpuAgent != "" || !isPublished(one.Fields) || !isPublished(p.existing.Apps[one.ID]) {
			continue
		}
		hosts, err := cluster.Hosts(ctx, one.ID)
		if err != nil {
			return "", err
		}
		if len(hosts) == 1 && fmt.Sprint(listAt(one.Fields, "constraints")) == fmt.Sprint(listAt(p.existing.Apps[one.ID], "constraints")) {
			return sortedKeys(hosts)[0], nil
		}
	}
	return "", nil
}

// companions returns the services that must run on the host of a volume, and the full names of all their volumes.
func (p *Project) companions(volume string) (users []App, names []string) {
	names = []string{volume}
	for i := 0; i < len(names); i++ {
		for _, one := range slices.Concat(p.Apps, p.Jobs) {
			if document.MountPath(one.ID, one.Fields, names[i]) == "" || slices.ContainsFunc(users, func(user App) bool { return user.ID == one.ID }) {
				continue
			}
			users, names = append(users, one), append(names, one.namedVolumes()...)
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
