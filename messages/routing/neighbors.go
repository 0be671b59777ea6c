package routing

import (
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// This file contains the settings that connect containers on one host, as Compose files require. Only agents use them.

// SharedPrefix begins the name of a network such as troupe:/shop/vpn, which is the namespace of that app's instance.
const SharedPrefix = Name + ":"

// OwnerEnded is the message of a task that was killed because it has lost such a network. Marathon compares it.
const OwnerEnded = "The instance whose network the container uses has ended"

// SharedWith returns the ID of the app whose network namespace a container uses; empty if there is none.
func SharedWith(container *mesos.ContainerInfo) string {
	for _, network := range container.GetNetworkInfos() {
		if id, isShared := strings.CutPrefix(network.GetName(), SharedPrefix); isShared {
			return id
		}
	}
	return ""
}

// Label returns the value of a network's label.
func Label(network *mesos.NetworkInfo, key string) string {
	for _, label := range network.GetLabels().GetLabels() {
		if label.GetKey() == key {
			return label.GetValue()
		}
	}
	return ""
}

// FixedAddress is an entry of the AddressesLabel, such as /shop=172.20.0.2/24.
type FixedAddress struct {
	Group   string
	Address netip.Prefix
}

func (f FixedAddress) String() string { return f.Group + "=" + f.Address.String() }

// Reaches reports whether two addresses are in the same subnet of the same group.
func (f FixedAddress) Reaches(other FixedAddress) bool {
	return f.Group == other.Group && f.Address.Masked() == other.Address.Masked()
}

// FixedAddresses parses the AddressesLabel of a container in these groups.
func FixedAddresses(label string, groups []string) (addresses []FixedAddress, err error) {
	for _, item := range items(label) {
		group, text, _ := strings.Cut(item, "=")
		address, _ := netip.ParsePrefix(text)
		if !address.Addr().Is4() || !address.Addr().IsGlobalUnicast() || address.Bits() < 8 || address.Bits() > 30 || !path.IsAbs(group) {
			return nil, fmt.Errorf("invalid address '%s': expected a group and an IPv4 address with a subnet from /8 to /30, such as /shop=172.20.0.2/24", item)
		}
		if !slices.Contains(groups, group) {
			return nil, fmt.Errorf("invalid address '%s': %s is not among the groups %s", item, group, strings.Join(groups, ", "))
		}
		if slices.ContainsFunc(addresses, func(other FixedAddress) bool { return other.Address.Overlaps(address) }) {
			return nil, fmt.Errorf("invalid address '%s': its subnet overlaps that of an earlier one", item)
		}
		if addresses = append(addresses, FixedAddress{group, address}); len(addresses) > maxListed {
			return nil, fmt.Errorf("the addresses exceed the limit of %d", maxListed)
		}
	}
	return addresses, nil
}
