package dockerrun

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/sys/user"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// ACLs allow frameworks to run tasks as certain users, and see only the name in the task. A task must not gain the
// privileges of root through another name:
//
//	user of the task                on the host: downloads, files      in the container
//	root                            root                               the parameter user, or the image's USER
//	another user of the host        this user                          this user
//	0, 0:GROUP, root:GROUP          root; ACLs treat them as root      root
//	other names and numbers         nobody                             this user of the image, but never root

// MoveImageUser changes the order if its command names a user that the host doesn't have. The name becomes the parameter
// user.
func (o *Options) MoveImageUser() error {
	name := o.order.GetUser()
	if name != o.order.GetCommand().GetUser() || isHostUser(name) {
		return nil
	}
	if o.user != "" {
		return fmt.Errorf("the task sets the user '%s', and also the container parameter 'user'; remove one of them", name)
	}
	if o.order.User = "nobody"; namesRoot(name) {
		o.order.User = ""
	}
	docker := o.order.Container.Docker
	docker.Parameters = append(docker.Parameters, &mesos.Parameter{Key: new("user"), Value: &name})
	return nil
}

func isHostUser(name string) bool {
	if strings.Contains(name, ":") {
		return false
	}
	_, err := host.LookUp(name)
	return err == nil
}

func namesRoot(name string) bool {
	name, _, _ = strings.Cut(name, ":")
	return name == "" || name == "0" || name == "root"
}

// setUser selects a user of the image, in the format USER[:GROUP].
func (o *Options) setUser(spec *shim.Spec, image Image) error {
	moved := o.user == o.order.GetCommand().GetUser() && o.user != o.order.GetUser()
	switch {
	case len(o.groups) > 0 && spec.SwitchUser:
		return fmt.Errorf("the container parameter 'group-add' requires a task of root, but this one runs as '%s'", o.order.GetCommand().GetUser())
	case spec.SwitchUser && o.user == "":
		return nil
	case spec.SwitchUser && !moved:
		return fmt.Errorf("the container parameter 'user' requires a task of root, but this one runs as '%s'", o.order.GetUser())
	}
	name := cmp.Or(o.user, image.Config.User)
	found, err := user.GetExecUser(name, &user.ExecUser{Home: "/"}, bytes.NewReader(image.ReadFile("etc/passwd")), bytes.NewReader(image.ReadFile("etc/group")))
	switch {
	case err != nil && spec.SwitchUser:
		return fmt.Errorf("user '%s' exists neither on this host nor in the image: %w", name, err)
	case err != nil:
		return fmt.Errorf("user '%s' of the image: %w", name, err)
	case found.Uid == 0 && spec.SwitchUser:
		return fmt.Errorf("user '%s' of the image is root; set the user 0 instead", name)
	}
	setDefault(spec, "HOME", found.Home)
	spec.SwitchUser, spec.UID, spec.GID, spec.Groups = true, uint32(found.Uid), uint32(found.Gid), []uint32{uint32(found.Gid)}
	added, err := user.GetAdditionalGroups(o.groups, bytes.NewReader(image.ReadFile("etc/group")))
	if err != nil {
		return fmt.Errorf("the container parameter 'group-add': %w", err)
	}
	for _, group := range slices.Concat(found.Sgids, added) {
		if !slices.Contains(spec.Groups, uint32(group)) {
			spec.Groups = append(spec.Groups, uint32(group))
		}
	}
	return nil
}
