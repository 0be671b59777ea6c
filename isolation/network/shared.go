package network

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/termination"
)

// A container can use the namespaces of an app's instance on the same agent, like `docker run --network=container:NAME`.
// Its folder has mounts of these namespaces, no attachments, and links to the owner's folder and files in /etc. It is
// killed when the owner ends, because the interfaces are then removed.

// ownerLink is the link to the owner's folder.
const ownerLink = "owner"

// sharers contains the running containers that use the namespaces of others.
type sharers struct {
	mu     sync.Mutex
	byName map[string]sharer
}

type sharer struct {
	owner    string
	orphaned chan *container.Limitation
}

// share prepares the folder of a container that uses the namespaces of an app's instance.
func (i *cni) share(launch *container.Launch, app string) error {
	if len(launch.Order.GetContainer().GetNetworkInfos()) > 1 || len(launch.Order.GetContainer().GetNetworkInfos()[0].GetPortMappings()) > 0 {
		return fmt.Errorf("a container in the network of %s can't have other networks or host ports; publish the ports in that app", app)
	}
	owner, targets := i.newestInstance(app, filepath.Dir(launch.Spec.Directory))
	if owner == "" {
		return fmt.Errorf("the container uses the network of %s, but this agent runs no instance of it with the type DOCKER on the network %s", app, routing.Name)
	}
	targets[ownerLink] = owner
	folder := i.folder(launch.Order.GetContainerId())
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	errs := []error{writeRecord(folder, nil)}
	for name, target := range targets {
		errs = append(errs, os.Symlink(target, filepath.Join(folder, name)))
	}
	for _, name := range []string{networkNamespace, utsNamespace} {
		errs = append(errs, mountNamespace(filepath.Join(owner, name), filepath.Join(folder, name)))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("join the network of %s: %w", app, err)
	}
	enter(launch, folder)
	return nil
}

// newestInstance returns the folder of the app's running instance that was connected last, and its etcCopies; empty if there is none.
// An instance whose image is still being pulled has a network, but no copies.
func (i *cni) newestInstance(app, containersDir string) (newest string, copies map[string]string) {
	var connected time.Time
	isInstance := func(a attachment) bool {
		return a.usesOnly(routerPlugin) && routing.Label(a.info(), routing.ServiceLabel) == app
	}
	for _, folder := range i.runningWith(recordFile) {
		attachments, _ := readRecord(folder) // Networks logs the error.
		info, err := os.Stat(filepath.Join(folder, recordFile))
		if err != nil || !slices.ContainsFunc(attachments, isInstance) || !info.ModTime().After(connected) {
			continue
		}
		if own := etcCopies(filepath.Join(containersDir, filepath.Base(folder))); len(own) > 0 {
			newest, copies, connected = folder, own, info.ModTime()
		}
	}
	return newest, copies
}

// etcCopies returns the paths of the etcFiles in a container's runtime directory, by name. The container can change them; a VPN client
// sets the name server.
func etcCopies(directory string) map[string]string {
	copies := map[string]string{}
	for _, name := range etcFiles {
		if _, err := os.Stat(filepath.Join(directory, name)); err == nil {
			copies[name] = filepath.Join(directory, name)
		}
	}
	return copies
}

// runningWith returns the folders that have a file and a network namespace.
func (i *cni) runningWith(file string) (folders []string) {
	entries, _ := os.ReadDir(i.directory)
	for _, entry := range entries {
		folder := filepath.Join(i.directory, entry.Name())
		if _, err := os.Stat(filepath.Join(folder, file)); err == nil && isNamespace(filepath.Join(folder, networkNamespace)) {
			folders = append(folders, folder)
		}
	}
	return folders
}

// Watch implements container.Isolator. It reports the end of the container whose namespaces this one uses.
func (i *cni) Watch(id *mesos.ContainerID) <-chan *container.Limitation {
	owner, err := os.Readlink(filepath.Join(i.folder(id), ownerLink))
	if err != nil {
		return nil
	}
	s := sharer{filepath.Base(owner), make(chan *container.Limitation, 1)}
	i.sharers.mu.Lock()
	defer i.sharers.mu.Unlock()
	if !isNamespace(filepath.Join(owner, networkNamespace)) {
		s.orphan()
		return s.orphaned
	}
	if i.sharers.byName == nil {
		i.sharers.byName = map[string]sharer{}
	}
	i.sharers.byName[containerName(id)] = s
	return s.orphaned
}

// release forgets a container whose namespaces were unmounted, and notifies those that use them.
func (all *sharers) release(name string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.byName, name)
	for other, s := range all.byName {
		if s.owner == name {
			s.orphan()
			delete(all.byName, other)
		}
	}
}

func (s sharer) orphan() {
	s.orphaned <- &container.Limitation{Message: routing.OwnerEnded, Reason: mesos.TaskStatus_REASON_CONTAINER_LIMITATION, Cause: termination.NetworkOwnerEnded}
}
