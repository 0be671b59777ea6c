package node

import (
	"cmp"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/secrets"
)

// frameworkHook prepares the containers of schedulers, of confined executors and of their clients before the containerizer launches them.
type frameworkHook struct {
	actors.Adapter
	agent   string // host:port
	masters election.Source
	tls     *transport.TLS
}

// Receive implements actors.Adapter.
func (h frameworkHook) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	if order, ok := msg.(*local.LaunchContainer); ok && order.ContainerId.GetParent() == nil {
		var err error
		if msg, err = h.prepare(order); err != nil {
			messenger.Send(from, &local.ContainerLaunchFailed{ContainerId: order.ContainerId, Message: err.Error()})
			return
		}
	}
	h.Adapter.Receive(messenger, from, msg)
}

func (h frameworkHook) prepare(order *local.LaunchContainer) (*local.LaunchContainer, error) {
	isClient := order.TaskId != nil && secrets.GroupOf(order.Labels) != "/"
	isExecutor := order.TaskId == nil && secrets.IsConfined(order.Labels)
	if (isClient || isExecutor) && isLoopback(h.agent) && hasOwnNetwork(order) {
		order = proto.CloneOf(order)
		order.Labels.Labels = append(order.Labels.Labels, &mesos.Label{Key: new(relayLabel), Value: new("true")})
		for _, variable := range order.Environment.GetVariables() {
			if isExecutor && variable.GetName() == "MESOS_AGENT_ENDPOINT" {
				variable.Value = new(relayedAgent)
			}
		}
	}
	if isScheduler(order) {
		return h.forScheduler(order)
	}
	return order, nil
}

func isScheduler(order *local.LaunchContainer) bool {
	return order.TaskId != nil && slices.ContainsFunc(order.Labels.GetLabels(), func(label *mesos.Label) bool {
		return label.GetKey() == marathon.FrameworkLabel && label.GetValue() == "true"
	})
}

func isLoopback(address string) bool {
	parsed, _ := netip.ParseAddrPort(address)
	return parsed.Addr().IsLoopback()
}

func hasOwnNetwork(order *local.LaunchContainer) bool {
	isNamed := func(network *mesos.NetworkInfo) bool { return network.GetName() != "" }
	return slices.ContainsFunc(order.Container.GetNetworkInfos(), isNamed) ||
		order.Container.GetDocker().GetNetwork() != mesos.ContainerInfo_DockerInfo_HOST
}

// replaceLoopback gives the masters on the agent's own host the IP address that the agent advertises. The agent of a cluster's first
// host reaches its master at 127.0.0.1, which is another interface in a container.
func replaceLoopback(masters, agent string) string {
	host, _, _ := net.SplitHostPort(agent)
	var addresses []string
	for address := range strings.SplitSeq(masters, ",") {
		if parsed, _ := netip.ParseAddrPort(address); parsed.Addr().IsLoopback() {
			address = net.JoinHostPort(host, fmt.Sprint(parsed.Port()))
		}
		if !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	return strings.Join(addresses, ",")
}

// authorityPath is the path of the cluster's CA certificate in the container of a scheduler.
const authorityPath = "/run/troupe/ca.pem"

// forScheduler returns an order with the variables and files that a scheduler needs. The task's own variables have precedence.
func (h frameworkHook) forScheduler(order *local.LaunchContainer) (*local.LaunchContainer, error) {
	image := cmp.Or(order.Container.GetDocker().GetImage(), order.Container.GetMesos().GetImage().GetDocker().GetName())
	group := secrets.GroupOf(order.Labels)
	if image == "" || group == "/" {
		return nil, errors.New("a task with the label " + marathon.FrameworkLabel + " needs an image and a group, as in /shop/scheduler")
	}
	order = proto.CloneOf(order)
	masters := h.masters.String()
	if listed, ok := election.Listed(h.masters); ok {
		masters = strings.Join(listed, ",")
	}
	tls := h.tls
	switch {
	case hasRelay(order) && routing.SharedWith(order.Container) != "":
		return nil, errors.New("a scheduler in the network of another app can't reach a master on 127.0.0.1; give it its own network")
	case hasRelay(order):
		masters, tls = relayedMaster, nil
	case hasOwnNetwork(order):
		masters = replaceLoopback(masters, h.agent)
	}
	variables := []*mesos.Environment_Variable{
		{Name: new("MESOS_MASTER"), Value: &masters},
		{Name: new("MESOS_PRINCIPAL"), Value: new(access.TaskPrincipal(group))},
		{Name: new("MESOS_SECRET"), Type: mesos.Environment_Variable_SECRET.Enum(), Secret: secrets.Reference(secretstore.SchedulerSecret)},
		{Name: new("TROUPE_FRAMEWORK_GROUP"), Value: &group},
		{Name: new("TROUPE_FRAMEWORK_IMAGE"), Value: &image},
	}
	if tls != nil {
		variables = append(variables, &mesos.Environment_Variable{Name: new("LIBPROCESS_SSL_ENABLED"), Value: new("true")})
	}
	if tls != nil && tls.CA != "" {
		authorities, err := authoritiesInPEM(tls.CA)
		if err != nil {
			return nil, fmt.Errorf("read the CA certificate for the scheduler: %w", err)
		}
		variables = append(variables, &mesos.Environment_Variable{Name: new("LIBPROCESS_SSL_CA_FILE"), Value: new(authorityPath)})
		order.Container.Volumes = append(order.Container.Volumes,
			&mesos.Volume{ContainerPath: new(authorityPath), Mode: mesos.Volume_RO.Enum(), Source: secrets.Content(authorities)})
	}
	order.Environment = withVariables(order.Environment, variables)
	if order.Command != nil { // A Docker engine gets these.
		order.Command.Environment = withVariables(order.Command.Environment, variables)
	}
	return order, nil
}

func withVariables(environment *mesos.Environment, added []*mesos.Environment_Variable) *mesos.Environment {
	own := environment.GetVariables()
	added = slices.DeleteFunc(slices.Clone(added), func(one *mesos.Environment_Variable) bool {
		return slices.ContainsFunc(own, func(other *mesos.Environment_Variable) bool { return other.GetName() == one.GetName() })
	})
	return &mesos.Environment{Variables: append(added, own...)}
}

// authoritiesInPEM returns the certificates in a file, or in the files of a directory. It omits other content, such as private keys.
func authoritiesInPEM(path string) (string, error) {
	files, _ := filepath.Glob(filepath.Join(path, "*")) // A file has no entries.
	var text []byte
	for _, file := range append(files, path) {
		certificates, _ := readCertificates(file) // A directory can contain other files.
		for _, certificate := range certificates {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw})...)
		}
	}
	if text == nil {
		return "", fmt.Errorf("%s contains no certificate", path)
	}
	return string(text), nil
}
