package bridge

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// A request to delete interfaces takes about 20 ms for any number of them, and blocks other changes of networks for a part of
// that time. Interfaces that wait for their turn are therefore deleted together, as an interface group.
var (
	// deleting is locked during a request.
	deleting sync.Mutex
	// waiting contains the group for the next request in each network namespace.
	waiting      = map[string]*linkGroup{}
	waitingMutex sync.Mutex
)

// linkGroup is a group of interfaces. Its number is random and high, so that it contains none of other programs.
type linkGroup struct {
	number int
	once   sync.Once
	err    error
}

// removeLink deletes an interface if it exists.
func removeLink(name string) error {
	link, err := netlink.LinkByName(name)
	if err == nil {
		err = deleteInGroup(link)
	}
	if err != nil && !isMissing(err) {
		return fmt.Errorf("remove the interface %s: %w", name, err)
	}
	return nil
}

func isMissing(err error) bool {
	var missing netlink.LinkNotFoundError
	return errors.As(err, &missing) || errors.Is(err, unix.ENODEV)
}

func deleteInGroup(link netlink.Link) error {
	namespace, err := os.Readlink("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	waitingMutex.Lock()
	if waiting[namespace] == nil {
		waiting[namespace] = &linkGroup{number: 1<<30 + rand.IntN(1<<30)}
	}
	group := waiting[namespace]
	err = netlink.LinkSetGroup(link, group.number)
	waitingMutex.Unlock()
	if err != nil {
		return err
	}
	group.once.Do(func() {
		deleting.Lock()
		defer deleting.Unlock()
		waitingMutex.Lock()
		delete(waiting, namespace)
		waitingMutex.Unlock()
		request := nl.NewNetlinkRequest(unix.RTM_DELLINK, unix.NLM_F_ACK)
		request.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
		request.AddData(nl.NewRtAttr(unix.IFLA_GROUP, nl.Uint32Attr(uint32(group.number))))
		_, group.err = request.Execute(unix.NETLINK_ROUTE, 0)
	})
	return group.err
}
