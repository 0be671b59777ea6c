package network

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/containernetworking/cni/libcni"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/termination"
)

// recordFile is the name of the file that lists the attachments of a container.
const recordFile = "networks.json"

// attachment is the connection of a container to a network. It contains the configuration of the plugins, because they
// need the same one to disconnect the container, even if the operator has changed the files.
type attachment struct {
	Network   string
	Version   string
	Plugins   []json.RawMessage
	Interface string
	// Ports are passed to plugins with the capability portMappings.
	Ports []portMapping `json:",omitempty"`
	// Info is the requested NetworkInfo, with the addresses after they have been assigned.
	Info json.RawMessage
}

// portMapping is a port mapping in the format of the CNI conventions.
type portMapping struct {
	HostPort      uint32 `json:"hostPort"`
	ContainerPort uint32 `json:"containerPort"`
	Protocol      string `json:"protocol"`
	// HostIP is the address of a routing.HostPort.
	HostIP netip.Addr `json:"hostIP,omitzero"`
	// Private means that the port is in the task's routing.PrivatePortsLabel.
	Private bool `json:"private,omitempty"`
	// Protected means that the port is in the task's routing.ProtectedPortsLabel.
	Protected bool `json:"protected,omitempty"`
}

// limitPorts gives the port mappings the addresses in a container's labels. Other plugins might ignore them.
func (a *attachment) limitPorts(labels *mesos.Labels) error {
	for i, mapping := range a.Ports {
		a.Ports[i].Private = routing.ListsPort(labels, routing.PrivatePortsLabel, mapping.HostPort)
		a.Ports[i].Protected = routing.ListsPort(labels, routing.ProtectedPortsLabel, mapping.HostPort)
		port, _ := routing.FindHostPort(labels, mapping.HostPort, mapping.Protocol)
		if a.Ports[i].HostIP = port.Address; port.Address.IsValid() && !areBuiltIn([]attachment{*a}) {
			return termination.WithCause(termination.PortRefused,
				fmt.Errorf("port %d %s: the CNI network '%s' can't limit it to some of the host's addresses", port.Number, routing.PortRefused, a.Network))
		}
	}
	return nil
}

// newAttachment describes how a container joins a network with the interface on. Plugins get the NetworkInfo in the
// same place as in Mesos.
func newAttachment(network *libcni.NetworkConfigList, on string, info *mesos.NetworkInfo) (attachment, error) {
	a := attachment{Network: network.Name, Version: network.CNIVersion, Interface: on}
	if err := a.setInfo(info); err != nil {
		return a, err
	}
	for _, plugin := range network.Plugins {
		text, err := withArguments(plugin.Bytes, a.Info)
		if err != nil {
			return a, err
		}
		a.Plugins = append(a.Plugins, text)
	}
	for _, port := range info.GetPortMappings() {
		a.Ports = append(a.Ports, portMapping{
			HostPort: port.GetHostPort(), ContainerPort: port.GetContainerPort(), Protocol: cmp.Or(strings.ToLower(port.GetProtocol()), "tcp")})
	}
	return a, nil
}

// withArguments adds args."org.apache.mesos".network_info to the configuration of a plugin.
func withArguments(plugin, info json.RawMessage) (json.RawMessage, error) {
	var fields, arguments map[string]json.RawMessage
	if err := json.Unmarshal(plugin, &fields); err != nil {
		return nil, err
	}
	if fields["args"] != nil {
		if err := json.Unmarshal(fields["args"], &arguments); err != nil {
			return nil, err
		}
	}
	if arguments == nil {
		arguments = map[string]json.RawMessage{}
	}
	var err error
	if arguments["org.apache.mesos"], err = json.Marshal(map[string]json.RawMessage{"network_info": info}); err != nil {
		return nil, err
	}
	if fields["args"], err = json.Marshal(arguments); err != nil {
		return nil, err
	}
	return json.Marshal(fields)
}

func (a *attachment) setInfo(info *mesos.NetworkInfo) (err error) {
	a.Info, err = codec.MarshalJSON(info)
	return err
}

func (a *attachment) info() *mesos.NetworkInfo {
	info := &mesos.NetworkInfo{}
	if codec.UnmarshalJSON(a.Info, info) != nil {
		return &mesos.NetworkInfo{Name: proto.String(a.Network)}
	}
	return info
}

// configuration returns the attachment in the format of libcni.
func (a *attachment) configuration() (*libcni.NetworkConfigList, error) {
	list := &libcni.NetworkConfigList{Name: a.Network, CNIVersion: a.Version}
	for _, text := range a.Plugins {
		plugin, err := libcni.NetworkPluginConfFromBytes(text)
		if err != nil {
			return nil, err
		}
		list.Plugins = append(list.Plugins, plugin)
	}
	return list, nil
}

// readRecord reads the attachments of a container. Without a record, the result is empty.
func readRecord(folder string) (attachments []attachment, err error) {
	if err = host.ReadJSON(filepath.Join(folder, recordFile), &attachments); errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	return attachments, err
}

func writeRecord(folder string, attachments []attachment) error {
	return host.WriteJSON(filepath.Join(folder, recordFile), attachments)
}

// validID matches container IDs that plugins accept.
var validID = pattern.Of(`^[a-zA-Z0-9][a-zA-Z0-9_-]{0,63}$`)

// containerName returns the name of a container in folders and for plugins. It is the container's ID after those of its
// parents, separated by periods as in Mesos, or a hash if plugins would reject that.
func containerName(id *mesos.ContainerID) string {
	var parts []string
	for part := id; part != nil; part = part.GetParent() {
		if !validID().MatchString(part.GetValue()) {
			return hash(container.Key(id))
		}
		parts = append([]string{part.GetValue()}, parts...)
	}
	const longest = 200 // Plugins append to the name and use the result as a file name.
	if name := strings.Join(parts, "."); len(name) <= longest {
		return name
	}
	return hash(container.Key(id))
}

func hash(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// minRetryInterval and maxRetryInterval are the minimum and maximum of the increasing time between retries.
const (
	minRetryInterval = time.Second
	maxRetryInterval = 5 * time.Minute
)

// retries lists terminated containers that plugins failed to disconnect. Plugins can return "try again later" (CNI
// error 11), and other errors can be temporary too. Until a retry succeeds, the container's address stays assigned.
type retries struct {
	mu        sync.Mutex
	scheduled map[string]*retry // by container name
}

type retry struct {
	timer *time.Timer
	done  chan struct{}
}

// detachOrRetry disconnects a terminated container, and schedules retries if that fails.
func (i *cni) detachOrRetry(ctx context.Context, name string) error {
	i.cancelRetry(name)
	err := i.detach(ctx, name)
	if err != nil {
		i.mu.Lock()
		defer i.mu.Unlock()
		i.scheduleRetry(name, i.retryInterval)
	}
	return err
}

// scheduleRetry schedules a retry. The caller must hold i.mu.
func (i *cni) scheduleRetry(name string, retryInterval time.Duration) {
	r := &retry{done: make(chan struct{})}
	i.scheduled[name] = r
	r.timer = time.AfterFunc(retryInterval, func() {
		defer close(r.done)
		err := i.detach(context.Background(), name)
		i.mu.Lock()
		defer i.mu.Unlock()
		switch {
		case i.scheduled[name] != r: // Replaced or canceled.
		case err != nil:
			i.scheduleRetry(name, backoff.Next(retryInterval, i.retryInterval, maxRetryInterval))
		default:
			delete(i.scheduled, name)
			i.Log.Info().Str("container", name).Msg("cleaned up the network of a terminated container after earlier failures")
		}
	})
}

// cancelRetry cancels the retries for a container and waits for a running one, so that a new container can use the
// name.
func (i *cni) cancelRetry(name string) {
	i.mu.Lock()
	r := i.scheduled[name]
	delete(i.scheduled, name)
	i.mu.Unlock()
	if r != nil && !r.timer.Stop() {
		<-r.done
	}
}
