package firewall

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// The host's interface for a container has a filter of traffic control in each direction. Unlike the nftables table, they
// survive a reload of the firewall, and keep closed what the table would close.

// Prepare does the part of Add that concerns only the interface. It is faster while that is still down, because the
// kernel needn't wait for packets, and it doesn't block other containers. gateway is the host's address on the interface.
func Prepare(name string, gateway netip.Addr) error {
	return prepare(name, gateway, func(err error, message string) {
		mutex.Lock()
		defer mutex.Unlock()
		warn(err, message)
	})
}

// prepare attaches the filters to an interface, and then lets it carry the translated connections of 127.0.0.0/8: those to
// published ports, and to the name server. It can be repeated.
func prepare(name string, gateway netip.Addr, warn func(error, string)) error {
	link, err := netlink.LinkByName(name)
	if errors.As(err, new(netlink.LinkNotFoundError)) {
		return nil // The container has exited.
	}
	if err != nil {
		return err
	}
	if err = addQueue(link); err == nil {
		err = errors.Join(attach(link, netlink.HANDLE_MIN_INGRESS, fromContainerFilter), attach(link, netlink.HANDLE_MIN_EGRESS, toContainerFilter(gateway)))
	}
	if err != nil {
		warn(fmt.Errorf("the kernel needs the modules sch_ingress and cls_bpf: %w", err),
			"while the firewall is reloaded, containers can reach services on 127.0.0.1 of the host, and other machines can reach unpublished ports")
	}
	if err := Set("conf/"+name+"/route_localnet", "1"); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// The filters see a packet with its Ethernet header.
const etherTypeOffset, ipHeader = 12, 14

var (
	passFrame = bpf.RetConstant{Val: uint32(netlink.TC_ACT_OK)}
	dropFrame = bpf.RetConstant{Val: uint32(netlink.TC_ACT_SHOT)}
)

// fromContainerFilter drops IPv4 packets from and to 127.0.0.0/8. It also drops unknown protocols, since VLAN tags could hide
// such a packet.
var fromContainerFilter = []bpf.Instruction{
	bpf.LoadAbsolute{Off: etherTypeOffset, Size: 2},
	bpf.JumpIf{Val: unix.ETH_P_ARP, SkipTrue: 6},
	bpf.JumpIf{Val: unix.ETH_P_IPV6, SkipTrue: 5},
	bpf.JumpIf{Val: unix.ETH_P_IP, SkipFalse: 5},
	bpf.LoadAbsolute{Off: ipHeader + source, Size: 1},
	bpf.JumpIf{Val: 127, SkipTrue: 3},
	bpf.LoadAbsolute{Off: ipHeader + destination, Size: 1},
	bpf.JumpIf{Val: 127, SkipTrue: 1},
	passFrame,
	dropFrame,
}

// checkedMark is the mark of packets that have passed the nftables table. They get it after routing, and lose it when they
// enter the container, so it affects no other use of marks.
const checkedMark = 0x74726f75

// toContainerFilter drops the IPv4 packets that the table hasn't checked, unless the host has sent them, or they can't open
// a TCP connection. The container can't decide this: a packet for a published port looks like one that a neighbor has routed
// to its address. The kernel drops packets of other machines that have the gateway as their source.
func toContainerFilter(gateway netip.Addr) []bpf.Instruction {
	const fragmentField, isFragment, protocolField = 6, 0x3fff, 9
	return []bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtMark},
		bpf.JumpIf{Val: checkedMark, SkipTrue: 11},
		bpf.LoadAbsolute{Off: etherTypeOffset, Size: 2},
		bpf.JumpIf{Val: unix.ETH_P_IP, SkipFalse: 9},
		bpf.LoadAbsolute{Off: ipHeader + source, Size: 4},
		bpf.JumpIf{Val: binary.BigEndian.Uint32(gateway.AsSlice()), SkipTrue: 7},
		bpf.LoadAbsolute{Off: ipHeader + protocolField, Size: 1},
		bpf.JumpIf{Val: unix.IPPROTO_TCP, SkipFalse: 6},
		bpf.LoadAbsolute{Off: ipHeader + fragmentField, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpBitsSet, Val: isFragment, SkipTrue: 4}, // Another fragment could contain the flags.
		bpf.LoadMemShift{Off: ipHeader},
		bpf.LoadIndirect{Off: ipHeader + tcpFlags, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpBitsSet, Val: tcpACK | tcpRST, SkipFalse: 1},
		passFrame,
		dropFrame,
	}
}

// addQueue adds the queue for filters in both directions. It replaces that of version 0.1.0, which has only one direction.
func addQueue(link netlink.Link) error {
	attributes := netlink.QdiscAttrs{LinkIndex: link.Attrs().Index, Parent: netlink.HANDLE_CLSACT, Handle: netlink.MakeHandle(0xffff, 0)}
	err := netlink.QdiscAdd(&netlink.Clsact{QdiscAttrs: attributes})
	if !errors.Is(err, unix.EEXIST) {
		return err
	}
	if netlink.QdiscDel(&netlink.Ingress{QdiscAttrs: attributes}) != nil { // The kernel compares the kinds, so it is the new one.
		return nil
	}
	return netlink.QdiscAdd(&netlink.Clsact{QdiscAttrs: attributes})
}

// attach sets the filter for one direction of an interface.
func attach(link netlink.Link, direction uint32, filter []bpf.Instruction) error {
	instructions, err := bpf.Assemble(filter)
	if err != nil {
		return err
	}
	var program []byte
	for _, i := range instructions {
		program = append(append(append(program, nl.Uint16Attr(i.Op)...), i.Jt, i.Jf), nl.Uint32Attr(i.K)...)
	}
	// The package netlink only attaches programs of eBPF, which need more privileges.
	request := nl.NewNetlinkRequest(unix.RTM_NEWTFILTER, unix.NLM_F_CREATE|unix.NLM_F_REPLACE|unix.NLM_F_ACK)
	request.AddData(&nl.TcMsg{Ifindex: int32(link.Attrs().Index), Handle: 1, Parent: direction, Info: netlink.MakeHandle(1, nl.Swap16(unix.ETH_P_ALL))})
	request.AddData(nl.NewRtAttr(nl.TCA_KIND, nl.ZeroTerminated("bpf")))
	options := nl.NewRtAttr(nl.TCA_OPTIONS, nil)
	options.AddRtAttr(nl.TCA_BPF_OPS_LEN, nl.Uint16Attr(uint16(len(instructions))))
	options.AddRtAttr(nl.TCA_BPF_OPS, program)
	options.AddRtAttr(nl.TCA_BPF_FLAGS, nl.Uint32Attr(nl.TCA_BPF_FLAG_ACT_DIRECT))
	request.AddData(options)
	_, err = request.Execute(unix.NETLINK_ROUTE, 0)
	return err
}
