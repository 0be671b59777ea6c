package firewall

import (
	"errors"
	"fmt"
	"os"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// AllowLoopback does the part of Add that concerns only the interface. It is faster while that is still down, because the
// kernel needn't wait for packets, and it doesn't block other containers.
func AllowLoopback(name string) error {
	return allowLoopback(name, func(err error, message string) {
		mutex.Lock()
		defer mutex.Unlock()
		warn(err, message)
	})
}

// allowLoopback lets an interface carry the translated connections of 127.0.0.0/8: those to published ports, and to the
// name server. A filter of traffic control keeps the container from sending such packets itself. Unlike the rule in the
// chain raw, it survives a reload of the firewall.
func allowLoopback(name string, warn func(error, string)) error {
	link, err := netlink.LinkByName(name)
	if errors.As(err, new(netlink.LinkNotFoundError)) {
		return nil // The container has exited.
	}
	if err != nil {
		return err
	}
	if err := filterLoopback(link.Attrs().Index); err != nil {
		warn(fmt.Errorf("the kernel needs the modules sch_ingress and cls_bpf: %w", err),
			"containers can reach services on 127.0.0.1 of the host while the firewall is reloaded")
	}
	if err := Set("conf/"+name+"/route_localnet", "1"); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// loopbackFilter drops IPv4 packets from and to 127.0.0.0/8. It also drops unknown protocols, since VLAN tags could hide
// such a packet.
var loopbackFilter = []bpf.Instruction{
	bpf.LoadAbsolute{Off: 12, Size: 2}, // the protocol in the Ethernet header, which has 14 bytes
	bpf.JumpIf{Val: unix.ETH_P_ARP, SkipTrue: 6},
	bpf.JumpIf{Val: unix.ETH_P_IPV6, SkipTrue: 5},
	bpf.JumpIf{Val: unix.ETH_P_IP, SkipFalse: 5},
	bpf.LoadAbsolute{Off: 14 + source, Size: 1},
	bpf.JumpIf{Val: 127, SkipTrue: 3},
	bpf.LoadAbsolute{Off: 14 + destination, Size: 1},
	bpf.JumpIf{Val: 127, SkipTrue: 1},
	bpf.RetConstant{Val: uint32(netlink.TC_ACT_OK)},
	bpf.RetConstant{Val: uint32(netlink.TC_ACT_SHOT)},
}

// filterLoopback attaches loopbackFilter to the packets that an interface receives. It can be repeated.
func filterLoopback(index int) error {
	queue := netlink.MakeHandle(0xffff, 0)
	err := netlink.QdiscAdd(&netlink.Ingress{QdiscAttrs: netlink.QdiscAttrs{LinkIndex: index, Parent: netlink.HANDLE_INGRESS, Handle: queue}})
	if err != nil && !errors.Is(err, unix.EEXIST) {
		return err
	}
	instructions, err := bpf.Assemble(loopbackFilter)
	if err != nil {
		return err
	}
	var program []byte
	for _, i := range instructions {
		program = append(append(append(program, nl.Uint16Attr(i.Op)...), i.Jt, i.Jf), nl.Uint32Attr(i.K)...)
	}
	// The package netlink only attaches programs of eBPF, which need more privileges.
	request := nl.NewNetlinkRequest(unix.RTM_NEWTFILTER, unix.NLM_F_CREATE|unix.NLM_F_REPLACE|unix.NLM_F_ACK)
	request.AddData(&nl.TcMsg{Ifindex: int32(index), Handle: 1, Parent: queue, Info: netlink.MakeHandle(1, nl.Swap16(unix.ETH_P_ALL))})
	request.AddData(nl.NewRtAttr(nl.TCA_KIND, nl.ZeroTerminated("bpf")))
	options := nl.NewRtAttr(nl.TCA_OPTIONS, nil)
	options.AddRtAttr(nl.TCA_BPF_OPS_LEN, nl.Uint16Attr(uint16(len(instructions))))
	options.AddRtAttr(nl.TCA_BPF_OPS, program)
	options.AddRtAttr(nl.TCA_BPF_FLAGS, nl.Uint32Attr(nl.TCA_BPF_FLAG_ACT_DIRECT))
	request.AddData(options)
	_, err = request.Execute(unix.NETLINK_ROUTE, 0)
	return err
}
