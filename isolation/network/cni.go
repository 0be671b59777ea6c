package network

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containernetworking/cni/libcni"
	current "github.com/containernetworking/cni/pkg/types/100"
	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/network/internal/firewall"
	"github.com/troupe-project/troupe/messages/hosttask"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
)

// Options are the agent flags for networks.
type Options struct {
	// HostPorts applies to the containers of all containerizers.
	HostPorts HostPorts
	// ConfigDirs is --network_cni_config_dir, the folders with network configurations. PluginDirs is
	// --network_cni_plugins_dir, the folders with plugins. Without them, only the built-in bridge is available.
	ConfigDirs, PluginDirs []string
	// PluginTimeout is the time limit for each call of a plugin; 0 for one minute.
	PluginTimeout time.Duration
	// DNS is --default_container_dns, and DockerDNS its part for the Docker containerizer.
	DNS       DNS
	DockerDNS DockerDNS
	// Persist is --network_cni_root_dir_persist. It stores the records of networks in the work directory, which
	// survives a reboot. Plugins whose state also survives, such as assigned addresses, can then clean it up.
	Persist bool
	// Metrics is --network_cni_metrics. It enables traffic statistics for containers.
	Metrics bool
	Ports   PortOptions
	// TunnelPort is --network_port, the UDP port for the network "troupe"; 0 for the one after the agent's port.
	TunnelPort uint16
	// Router connects containers to that network. The agent sets it.
	Router Router
	// Guard filters the packets of containers; nil: they aren't filtered. The agent sets it.
	Guard *Guard
	Log   zerolog.Logger
}

// cni is the isolator network/cni. It stores its state in one folder per container.
type cni struct {
	container.Defaults
	Options
	directory string
	retries
	retryInterval time.Duration // before the first retry; tests shorten it
	sharers       sharers
	fixing        sync.Mutex // held while a container gets its fixed addresses
}

// NewCNI creates the isolator network/cni. It stores its records below directory, which is --runtime_dir or --work_dir.
func NewCNI(directory string, options Options) (container.Isolator, error) {
	directory = filepath.Join(directory, "isolators/network/cni")
	onlyBuiltIn := len(options.ConfigDirs) == 0 && len(options.PluginDirs) == 0
	switch {
	case onlyBuiltIn && os.Geteuid() != 0:
		return withoutNetworks{}, nil
	case onlyBuiltIn:
		if err := needsPlugins(directory); err != nil {
			return nil, err
		}
	case os.Geteuid() != 0:
		return nil, errors.New("creating networks requires root")
	case len(options.ConfigDirs) == 0:
		return nil, errors.New("--network_cni_plugins_dir requires --network_cni_config_dir, the folder with network configurations")
	case len(options.PluginDirs) == 0:
		return nil, errors.New("--network_cni_config_dir requires --network_cni_plugins_dir, the folder with CNI plugins")
	}
	options.PluginTimeout = cmp.Or(options.PluginTimeout, time.Minute)
	for _, folder := range options.ConfigDirs {
		if _, err := os.ReadDir(folder); err != nil {
			return nil, fmt.Errorf("--network_cni_config_dir: %w", err)
		}
	}
	if err := os.MkdirAll(directory, 0o700); err != nil {
		return nil, err
	}
	directory, err := filepath.EvalSymlinks(directory)
	if err != nil {
		return nil, err
	}
	firewall.SetLog(options.Log)
	found := readCatalog(options.ConfigDirs)
	for _, invalid := range found.invalid {
		options.Log.Error().Err(invalid).Msg("ignored an invalid network configuration")
	}
	if len(found.replaced) > 0 {
		options.Log.Warn().Strs("networks", found.replaced).Msg("using the plugin portmap instead of " + portMapper + ", whose settings chain and excludeDevices have no effect")
	}
	return &cni{Options: options, directory: directory, retries: retries{scheduled: map[string]*retry{}}, retryInterval: minRetryInterval}, nil
}

func (*cni) Name() string { return "network/cni" }

// withoutNetworks replaces the isolator for agents without root.
type withoutNetworks struct{ container.Defaults }

func (withoutNetworks) Name() string { return "network/cni" }

// Shape implements container.Shaper.
func (withoutNetworks) Shape(_ context.Context, launch *container.Launch) error {
	for _, wanted := range launch.Order.GetContainer().GetNetworkInfos() {
		if wanted.GetName() != "" {
			return fmt.Errorf("the container requests the network '%s', but this agent has no networks: they require root", wanted.GetName())
		}
	}
	return nil
}

// folder returns the folder of a container. It exists only if the container joined networks.
func (i *cni) folder(id *mesos.ContainerID) string {
	return filepath.Join(i.directory, containerName(id))
}

// wantedNetworks returns the networks in which a container gets interfaces of its own.
func wantedNetworks(order *local.LaunchContainer) []*mesos.NetworkInfo {
	info := order.GetContainer()
	if hosttask.IsRestricted(order.GetLabels()) || routing.SharedWith(info) != "" {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(info.GetNetworkInfos()), func(n *mesos.NetworkInfo) bool { return n.GetName() == "" })
}

// Prepare implements container.Isolator. It creates the container's network.
func (i *cni) Prepare(ctx context.Context, order *local.LaunchContainer) error {
	wanted := wantedNetworks(order)
	if len(wanted) == 0 {
		return nil
	}
	attachments, err := i.plan(wanted)
	if err != nil {
		return err
	}
	for n := range attachments {
		if err := attachments[n].limitPorts(order.GetLabels()); err != nil {
			return err
		}
	}
	return i.attach(ctx, order.GetContainerId(), hostname(order.GetContainerId(), order.GetContainer()), attachments)
}

// Shape implements container.Shaper.
func (i *cni) Shape(ctx context.Context, launch *container.Launch) error {
	id, info := launch.Order.GetContainerId(), launch.Order.GetContainer()
	if hosttask.IsRestricted(launch.Order.GetLabels()) {
		return i.Guard.addUser(ctx, launch)
	}
	if id.GetParent() != nil && len(info.GetNetworkInfos()) == 0 {
		if folder := i.parentFolder(id.GetParent()); folder != "" {
			enter(launch, folder)
		}
		return nil
	}
	if app := routing.SharedWith(info); app != "" {
		return i.share(launch, app)
	}
	if len(wantedNetworks(launch.Order)) == 0 {
		return nil
	}
	attachments, err := readRecord(i.folder(id))
	if len(attachments) == 0 {
		return fmt.Errorf("read the network record of the container: %w", cmp.Or(err, os.ErrNotExist))
	}
	enter(launch, i.folder(id))
	return i.Guard.Add(ctx, i.guarded(launch.Order, attachments))
}

// guarded describes a container with these attachments for the Guard.
func (i *cni) guarded(order *local.LaunchContainer, attachments []attachment) GuardedContainer {
	file := filepath.Join(i.folder(order.GetContainerId()), networkNamespace)
	guarded := GuardedContainer{Order: order, Namespace: func() (*os.File, error) {
		if !isNamespace(file) {
			return nil, nil
		}
		return os.Open(file)
	}}
	for _, assigned := range attachments[0].info().GetIpAddresses() {
		if address, err := netip.ParseAddr(assigned.GetIpAddress()); err == nil {
			guarded.Addresses = append(guarded.Addresses, address)
		}
	}
	return guarded
}

// parentFolder returns the folder of the closest container with its own networks, starting with id and continuing with
// its parents. It returns "" if all of them use the host network.
func (i *cni) parentFolder(id *mesos.ContainerID) string {
	for ; id != nil; id = id.GetParent() {
		if folder := i.folder(id); isNamespace(filepath.Join(folder, networkNamespace)) {
			return folder
		}
	}
	return ""
}

// plan prepares the attachments to the requested networks. The first one gets the interface eth0.
func (i *cni) plan(wanted []*mesos.NetworkInfo) ([]attachment, error) {
	known := readCatalog(i.ConfigDirs)
	var attachments []attachment
	for n, info := range wanted {
		network, err := known.find(info.GetName())
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(attachments, func(a attachment) bool { return a.Network == network.Name }) {
			return nil, fmt.Errorf("the container requests the CNI network '%s' more than once", network.Name)
		}
		for _, plugin := range network.Plugins { // A missing plugin would also make the cleanup impossible.
			if _, err := findPlugin(plugin.Network.Type, i.PluginDirs); err != nil {
				return nil, fmt.Errorf("CNI network '%s': %w", network.Name, err)
			}
		}
		planned, err := newAttachment(network, fmt.Sprint("eth", n), info)
		if err != nil {
			return nil, fmt.Errorf("CNI network '%s': %w", network.Name, err)
		}
		attachments = append(attachments, planned)
	}
	return attachments, nil
}

// attach creates the network of a container. After an error, Cleanup removes what was created.
func (i *cni) attach(ctx context.Context, id *mesos.ContainerID, hostname string, attachments []attachment) error {
	folder := i.folder(id)
	i.cancelRetry(containerName(id))
	if err := i.detach(ctx, containerName(id)); err != nil { // An earlier container with this name, if its cleanup failed.
		return err
	}
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	if err := writeRecord(folder, attachments); err != nil {
		return err
	}
	if err := createNamespaces(folder, hostname); err != nil {
		return err
	}
	var results []*current.Result
	planned := slices.Clone(attachments)
	for n := range attachments {
		result, err := i.add(ctx, containerName(id), &attachments[n])
		if err != nil {
			return fmt.Errorf("failed to join the CNI network '%s': %w", attachments[n].Network, err)
		}
		results = append(results, result)
	}
	if !slices.EqualFunc(planned, attachments, func(a, b attachment) bool { return bytes.Equal(a.Info, b.Info) }) { // Plugins have assigned addresses.
		if err := writeRecord(folder, attachments); err != nil {
			return err
		}
	}
	if err := i.addFixedAddresses(folder, attachments); err != nil {
		return err
	}
	return i.writeFiles(folder, hostname, attachments, results)
}

// add calls the plugins to create one interface.
func (i *cni) add(ctx context.Context, name string, a *attachment) (*current.Result, error) {
	result, err := i.callAdd(ctx, name, a)
	if err != nil {
		return nil, err
	}
	info := a.info()
	info.IpAddresses = nil
	for _, ip := range result.IPs {
		protocol := mesos.NetworkInfo_IPv4
		if ip.Address.IP.To4() == nil {
			protocol = mesos.NetworkInfo_IPv6
		}
		info.IpAddresses = append(info.IpAddresses, &mesos.NetworkInfo_IPAddress{
			Protocol: protocol.Enum(), IpAddress: proto.String(ip.Address.IP.String())})
	}
	return result, a.setInfo(info)
}

func (i *cni) callAdd(ctx context.Context, name string, a *attachment) (*current.Result, error) {
	arguments := i.arguments(name, a)
	if plugin, c := directCall(a, arguments); c != nil && c.validate() == nil {
		output, err := i.runCall(ctx, plugin, c)
		if err != nil {
			return nil, err
		}
		result := &current.Result{}
		return result, json.Unmarshal(output, result)
	}
	configuration, err := a.configuration()
	if err != nil {
		return nil, err
	}
	answer, err := i.newClient(name).AddNetworkList(ctx, configuration, arguments)
	if err != nil {
		return nil, err
	}
	return current.NewResultFromResult(answer)
}

func (i *cni) callDelete(ctx context.Context, name string, a *attachment) error {
	arguments := i.arguments(name, a)
	if plugin, c := directCall(a, arguments); c != nil {
		c.isDeletion = true
		_, err := i.runCall(ctx, plugin, c)
		return err
	}
	configuration, err := a.configuration()
	if err != nil {
		return err
	}
	return i.newClient(name).DelNetworkList(ctx, configuration, arguments)
}

// newClient returns a CNI client that caches the results of plugins in the container's folder.
func (i *cni) newClient(name string) *libcni.CNIConfig {
	return libcni.NewCNIConfigWithCacheDir(i.PluginDirs, filepath.Join(i.directory, name), &plugins{timeout: i.PluginTimeout, options: &i.Options})
}

func (i *cni) arguments(name string, a *attachment) *libcni.RuntimeConf {
	arguments := &libcni.RuntimeConf{ContainerID: name, IfName: a.Interface}
	if space := filepath.Join(i.directory, name, networkNamespace); isNamespace(space) { // After a reboot the namespace is gone, and plugins reject the plain file.
		arguments.NetNS = space
	}
	if len(a.Ports) > 0 {
		arguments.CapabilityArgs = map[string]any{"portMappings": a.Ports}
	}
	return arguments
}

// Networks implements container.Networked.
func (i *cni) Networks(id *mesos.ContainerID, info *mesos.ContainerInfo) []*mesos.NetworkInfo {
	folder := i.folder(id)
	if id.GetParent() != nil && len(info.GetNetworkInfos()) == 0 {
		if folder = i.parentFolder(id); folder == "" {
			return nil
		}
	}
	attachments, err := readRecord(folder)
	if err != nil {
		i.Log.Error().Err(err).Str("container", container.Key(id)).Msg("the network record of a container is damaged")
	}
	var infos []*mesos.NetworkInfo
	for _, a := range attachments {
		info := a.info()
		if a.usesOnly(bridgePlugin) { // Other hosts can't reach this address. Without one, DNS and frameworks use the host's.
			info.IpAddresses = nil
		}
		infos = append(infos, info)
	}
	return infos
}

// Cleanup implements container.Isolator.
func (i *cni) Cleanup(ctx context.Context, id *mesos.ContainerID) error {
	i.Guard.Remove(id)
	return i.detachOrRetry(ctx, containerName(id))
}

// detach calls the plugins to disconnect a container, even if it was only partly connected. If a plugin fails, the
// record remains for retries, including by the next run of the agent. The namespaces are always removed.
func (i *cni) detach(ctx context.Context, name string) error {
	folder := filepath.Join(i.directory, name)
	if _, err := os.Lstat(folder); os.IsNotExist(err) {
		return nil
	}
	attachments, err := readRecord(folder)
	if err != nil {
		return fmt.Errorf("%s: %w", folder, err)
	}
	var errs []error
	for n := len(attachments) - 1; n >= 0; n-- {
		a := &attachments[n]
		if err := i.callDelete(ctx, name, a); err != nil {
			errs = append(errs, fmt.Errorf("failed to leave the CNI network '%s': %w", a.Network, err))
		}
	}
	// Fixed interfaces, and possibly those of other plugins, remain connected as long as the namespace exists.
	if _, err := os.Lstat(filepath.Join(folder, fixedFile)); err != nil && areBuiltIn(attachments) {
		defer host.Pin(filepath.Join(folder, networkNamespace))()
	}
	defer host.Pin(folder)()
	for _, file := range []string{networkNamespace, utsNamespace} {
		unix.Unmount(filepath.Join(folder, file), unix.MNT_DETACH) // It fails after a reboot, when nothing is mounted.
	}
	i.sharers.release(name)
	if len(errs) > 0 {
		return errors.Join(errs...)
	}
	return os.RemoveAll(folder)
}

// Recover implements container.Isolator. It restores mounts that existed only in the mount namespace of the previous
// agent, and the firewall rules of the built-in bridge.
func (i *cni) Recover(_ context.Context, running []container.Processes) error {
	var connections []firewall.Container
	for _, processes := range running {
		folder := i.folder(processes.ID)
		if _, err := os.Stat(filepath.Join(folder, recordFile)); err != nil {
			continue
		}
		connections = append(connections, bridged(folder)...)
		for _, s := range [][2]string{{networkNamespace, "net"}, {utsNamespace, "uts"}} {
			if file := filepath.Join(folder, s[0]); !isNamespace(file) {
				err := mountNamespace(fmt.Sprintf("/proc/%d/ns/%s", processes.First, s[1]), file)
				if err != nil && !errors.Is(err, os.ErrNotExist) { // Otherwise, the container has just exited.
					return err
				}
			}
		}
	}
	if len(connections) > 0 {
		if err := firewall.Add(connections...); err != nil { // The containers still run, and the repair is retried.
			i.Log.Error().Err(err).Msg("failed to restore the firewall rules of containers")
		}
	}
	return nil
}

// Keep implements container.Reconciler. It passes the known containers to the Guard, and disconnects the others.
func (i *cni) Keep(ctx context.Context, known []*local.LaunchContainer) error {
	kept := map[string]bool{}
	for _, order := range known {
		kept[containerName(order.GetContainerId())] = true
		i.Guard.recoverUser(order)
		if attachments, _ := readRecord(i.folder(order.GetContainerId())); len(attachments) > 0 { // Networks logs the error.
			i.Guard.Recover(i.guarded(order, attachments))
		}
	}
	folders, err := os.ReadDir(i.directory)
	if err != nil {
		return err
	}
	var pending errgroup.Group
	pending.SetLimit(8) // More would only wait for the locks of the plugins.
	for _, folder := range folders {
		if name := folder.Name(); !kept[name] {
			pending.Go(func() error {
				if err := i.detachOrRetry(ctx, name); err != nil {
					i.Log.Error().Err(err).Str("container", name).Msg("failed to clean up the network of a terminated container")
				}
				return nil
			})
		}
	}
	return pending.Wait()
}

// hostname returns the requested host name of a container, or its ID.
func hostname(id *mesos.ContainerID, info *mesos.ContainerInfo) string {
	if info.GetHostname() != "" {
		return info.GetHostname()
	}
	const longest = 64 // HOST_NAME_MAX
	return strings.TrimRight(id.GetValue()[:min(len(id.GetValue()), longest)], "-.")
}
