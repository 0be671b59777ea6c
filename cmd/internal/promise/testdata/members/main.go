// Command members keeps the numbered members of a replicated database running, each on its own volume and host. After a start with
// other settings, it replaces one member at a time. The tasks keep running when it exits.
//
//	members -group=/lab -name=db -image=db:3 -check='db ping' -state=state 'db --name=$MEMBER --peers=$PEERS --state=$STATE --dir=/data'
package main

import (
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/references"
)

const (
	size = 3
	// pause is the time from the end of a task to the next launch.
	pause = 5 * time.Second
)

// settings describe the database.
type settings struct {
	group, name, image, command, check, resources string
	// host is the host for all new volumes. If it is empty, each member gets a different host.
	host     string
	volumeMB int64
}

type database struct {
	settings
	// HeldOffers also forgets the offers that are rescinded, or lost with the connection.
	framework.HeldOffers

	members []*member
	pauses  framework.Deadlines // by the names of members
}

type member struct {
	name   string // also the name of its volume, and its name on the network
	volume framework.VolumeLocator
	// task is the ID of its task; empty if it has none. It is stored as NAME/task.
	task string
	// joined means that the member has been healthy. From then on, it must join its peers even on an empty volume, instead of creating a
	// second database. It is stored as NAME/joined.
	joined bool
}

func newDatabase(config settings) *database {
	d := &database{settings: config}
	for number := range size {
		name := fmt.Sprintf("%s-%d", d.name, number)
		d.members = append(d.members, &member{name: name, volume: framework.VolumeLocator{Name: name}})
	}
	return d
}

// Restored is also called at the first start. It declares the set, and asks for the volumes.
func (d *database) Restored(s *framework.Session, entries []*local.Entry) error {
	stored := map[string]string{}
	for _, entry := range entries {
		stored[entry.Key] = string(entry.Value)
	}
	definition := &references.Definition{Kind: "database", Id: d.name, Images: []string{d.image}, Set: &references.Set{Size: size, MaxUnavailable: 1}}
	for number, m := range d.members {
		m.task, m.joined = stored[m.name+"/task"], stored[m.name+"/joined"] != ""
		definition.Volumes = append(definition.Volumes, &references.Volume{
			Name: path.Join(d.group, m.name), Writable: true,
			Create: &references.NewVolume{Size: d.volumeMB, Member: uint32(number), Host: d.host},
		})
	}
	s.PublishReferences(d.group, definition)
	return nil
}

func (*database) Stored(*framework.Session, uint64) {}

func store(s *framework.Session, key, value string) {
	s.Store([]*local.Entry{{Key: key, Value: []byte(value)}}, nil)
}

// Subscribed asks for the stops of all outdated tasks at once. The master grants them within the limit of the set.
func (d *database) Subscribed(s *framework.Session, _ *schedulerv1.Event_Subscribed) {
	for _, m := range d.members {
		if m.volume.Locate(s, m.name); m.task == "" {
			continue
		}
		if s.Adopt(m.task, nil); !strings.HasPrefix(m.task, d.taskPrefix(m)) {
			s.StopMember(m.task, framework.StopOptions{})
		}
	}
}

// taskPrefix begins the IDs of a member's tasks that have the present settings.
func (d *database) taskPrefix(m *member) string {
	return fmt.Sprintf("%s.%08x.", m.name, crc32.ChecksumIEEE(fmt.Appendf(nil, "%q", []string{d.image, d.command, d.check, d.resources})))
}

func (d *database) task(s *framework.Session, number int) *mesos.TaskInfo {
	m, state := d.members[number], "new"
	if m.joined {
		state = "join"
	}
	var peers []string
	for _, peer := range d.members {
		peers = append(peers, peer.name)
	}
	info := framework.Task{
		ID: d.taskPrefix(m) + s.NewID(), Resources: d.resources, Image: d.image, Command: d.command,
		Set: d.name, Member: number, HealthCheck: framework.HealthCheck{Command: d.check},
		NetworkName: m.name, Hostname: m.name, Volumes: map[string]string{"/data": m.name},
		Env: map[string]string{"MEMBER": m.name, "PEERS": strings.Join(peers, ","), "STATE": state},
	}.Info()
	info.Name = new(m.name)
	return info
}

func (d *database) Offers(s *framework.Session, offers []*mesos.Offer) {
	d.Add(offers...)
	for number, m := range d.members {
		if m.task != "" || d.pauses.Has(m.name) {
			continue
		}
		if task := d.task(s, number); d.Place(task, m.volume.Suits) != nil {
			m.task = task.GetTaskId().GetValue()
			store(s, m.name+"/task", m.task) // The launch waits until this is durable.
		}
	}
	d.Settle(s)
	if !slices.ContainsFunc(d.members, func(m *member) bool { return m.task == "" }) {
		s.Suppress()
	}
}

// Update also receives TASK_LOST for the task of an unreachable host. The member then waits until the host with its volume returns.
func (d *database) Update(s *framework.Session, status *mesos.TaskStatus) {
	id, hasEnded := status.GetTaskId().GetValue(), status.GetState().IsTerminal()
	number := slices.IndexFunc(d.members, func(m *member) bool { return m.task == id })
	if number < 0 {
		if !hasEnded { // An earlier process has given it up.
			s.Kill(id)
		}
		return
	}
	switch m := d.members[number]; {
	case hasEnded:
		s.Log().Warn().Str("member", m.name).Stringer("state", status.GetState()).Str("reason", status.GetMessage()).Msg("the task has ended")
		m.task = ""
		store(s, m.name+"/task", "")
		d.pauses.Set(s, m.name, pause)
	case status.GetHealthy() && !m.joined:
		m.joined = true
		store(s, m.name+"/joined", "true")
	}
}

// Removed continues as a new framework on the same volumes, after a teardown or the failover timeout.
func (d *database) Removed(s *framework.Session) {
	for _, m := range d.members {
		m.task = ""
		store(s, m.name+"/task", "")
	}
}

func (d *database) Receive(s *framework.Session, msg actors.Message) {
	if _, due := d.pauses.Due(msg); due {
		s.Revive()
	}
	for _, m := range d.members {
		m.volume.Receive(s, msg)
	}
	d.Due(s, msg)
}

// info keeps the tasks running for a week without their scheduler, and during restarts of their agents.
func info(config settings) *mesos.FrameworkInfo {
	return framework.SetGroup(&mesos.FrameworkInfo{Name: &config.name, Checkpoint: new(true), FailoverTimeout: new(7 * 24 * 3600.0)}, config.group)
}

func main() {
	var config settings
	flag.StringVar(&config.group, "group", "", "group of the framework, such as /lab")
	flag.StringVar(&config.name, "name", "db", "name of the framework; its members and their volumes are NAME-0, NAME-1 and NAME-2")
	flag.StringVar(&config.image, "image", "", "image of the members")
	flag.StringVar(&config.check, "check", "", "shell command that succeeds in a healthy member")
	flag.StringVar(&config.resources, "resources", "cpus:0.1;mem:64", "resources of each member")
	flag.Int64Var(&config.volumeMB, "size", 0, "size of each volume in MB (default: no limit)")
	flag.StringVar(&config.host, "host", "", "host for all new volumes, as on a laptop (default: a different one for each member)")
	state := flag.String("state", "", "directory for the state of the scheduler")
	recording := flag.String("record", "", "directory for a recording")
	flag.Parse()
	if config.group == "" || config.image == "" || config.check == "" || *state == "" {
		fmt.Fprintln(os.Stderr, "members: -group, -image, -check and -state are required")
		os.Exit(2)
	}
	config.group, config.command = path.Join("/", config.group), strings.Join(flag.Args(), " ")
	_, err := driver.Run(context.Background(), driver.Options{Info: info(config), StateDir: *state, Recording: driver.Recording{Dir: *recording}}, newDatabase(config))
	fmt.Fprintln(os.Stderr, "members:", err)
	os.Exit(1)
}
