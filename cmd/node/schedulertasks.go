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
	"github.com/troupe-project/troupe/messages/secrets"
)

// frameworkHook prepares the containers of schedulers and of confined executors before the containerizer launches them.
type frameworkHook struct {
	actors.Adapter
	agent   string // host:port
	masters election.Source
	tls     *transport.TLS
}

// Receive implements actors.Adapter.
func (h frameworkHook) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	asks := func(label *mesos.Label) bool {
		return label.GetKey() == marathon.FrameworkLabel && label.GetValue() == "true"
	}
	order, _ := msg.(*local.LaunchContainer)
	var err error
	switch {
	case order == nil || order.ContainerId.GetParent() != nil:
	case order.TaskId == nil && secrets.IsConfined(order.Labels):
		err = checkReachable(h.agent, "agent")
	case order.TaskId != nil && slices.ContainsFunc(order.Labels.GetLabels(), asks):
		msg, err = h.forScheduler(order)
	}
	if err != nil {
		messenger.Send(from, &local.ContainerLaunchFailed{ContainerId: order.ContainerId, Message: err.Error()})
		return
	}
	h.Adapter.Receive(messenger, from, msg)
}

// checkReachable returns an error for the address of a daemon that a container with its own network can't reach.
func checkReachable(address, daemon string) error {
	if parsed, _ := netip.ParseAddrPort(address); !parsed.Addr().IsLoopback() {
		return nil
	}
	return fmt.Errorf("the container can't reach the %s at %s; give the daemons another address of the host, with `troupe invite` or --ip",
		daemon, address)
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
	mode := order.Container.GetDocker().GetNetwork()
	hasOwnNetwork := len(order.Container.NetworkInfos) > 0 || mode != mesos.ContainerInfo_DockerInfo_HOST
	if hasOwnNetwork {
		masters = replaceLoopback(masters, h.agent)
		if err := checkReachable(masters, "master"); err != nil {
			return nil, err
		}
	}
	variables := []*mesos.Environment_Variable{
		{Name: new("MESOS_MASTER"), Value: &masters},
		{Name: new("MESOS_PRINCIPAL"), Value: new(access.TaskPrincipal(group))},
		{Name: new("MESOS_SECRET"), Type: mesos.Environment_Variable_SECRET.Enum(), Secret: secrets.Reference(secretstore.SchedulerSecret)},
		{Name: new("TROUPE_FRAMEWORK_GROUP"), Value: &group},
		{Name: new("TROUPE_FRAMEWORK_IMAGE"), Value: &image},
	}
	if h.tls != nil {
		variables = append(variables, &mesos.Environment_Variable{Name: new("LIBPROCESS_SSL_ENABLED"), Value: new("true")})
	}
	if h.tls != nil && h.tls.CA != "" {
		authorities, err := authoritiesInPEM(h.tls.CA)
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
