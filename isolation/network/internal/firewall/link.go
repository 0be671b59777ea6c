package firewall

import (
	"time"

	"github.com/vishvananda/netlink"
)

// activationTimeout limits AwaitActive. The interface works without it, only later.
const activationTimeout = 100 * time.Millisecond

// AwaitActive waits until an interface sends packets, after its peer was set up. The kernel activates it in the background,
// and drops its packets until then. If one of them is an ARP request, all connections hang for a second.
func AwaitActive(handle *netlink.Handle, index int) error {
	for end := time.Now().Add(activationTimeout); ; time.Sleep(time.Millisecond) {
		link, err := handle.LinkByIndex(index) // Newer kernels complete the activation for this request.
		if err != nil || link.Attrs().OperState == netlink.OperUp || time.Now().After(end) {
			return err
		}
	}
}
