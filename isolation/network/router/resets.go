package router

import (
	"encoding/binary"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// A member on a lost host can't close its connections, and neither can a container that ends with unsent data. Their other ends would wait
// for many minutes. When the member is removed or given up, the router therefore resets them. A reset needs the exact sequence number,
// which only the remaining end knows:
//
//  1. The router gives the connection the mark resetMark, for which its filter answers each packet with a reset.
//  2. It sends the remaining end an acknowledgment with a wrong number, in the name of the member.
//  3. That end corrects it at once, even if it is idle or waits for its next retransmission, and gets the reset.

// resetMark differs from the marks that connections get for their classes.
const resetMark = 1<<32 - 1

// resetConnections resets the established TCP connections of removed members, and both ends of evicted ones. It runs in the namespace.
func (s *search) resetConnections() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	for _, flow := range s.established {
		isEvicted := s.isEvicted(flow)
		for _, direction := range []netlink.IPTuple{flow.Forward, flow.Reverse} {
			if sender, _ := netip.AddrFromSlice(direction.SrcIP.To4()); !s.removed[sender] && !isEvicted {
				continue
			}
			flow.Mark, flow.ProtoInfo = resetMark, nil
			// Both fail if the connection or its other end has just ended.
			if netlink.ConntrackUpdate(netlink.ConntrackTable, unix.AF_INET, flow) == nil {
				unix.Sendto(socket, strayAcknowledgment(direction), 0, &unix.SockaddrInet4{Addr: [4]byte(direction.DstIP.To4())})
			}
		}
	}
	return nil
}

// strayAcknowledgment returns a packet with the sequence number 0, which is almost certainly outside the receiver's window.
func strayAcknowledgment(direction netlink.IPTuple) []byte {
	const headerSize, ack, timeToLive = 20, 0x10, 64
	packet := make([]byte, 2*headerSize) // The kernel completes the header of IPv4.
	packet[0], packet[8], packet[9] = 4<<4|headerSize/4, timeToLive, unix.IPPROTO_TCP
	copy(packet[sourceField:], direction.SrcIP.To4())
	copy(packet[destinationField:], direction.DstIP.To4())
	segment := packet[headerSize:]
	binary.BigEndian.PutUint16(segment[0:], direction.SrcPort)
	binary.BigEndian.PutUint16(segment[2:], direction.DstPort)
	segment[12], segment[13] = headerSize/4<<4, ack
	sum := uint32(unix.IPPROTO_TCP + headerSize) // The checksum covers these two, the addresses and the segment.
	for rest := packet[sourceField:]; len(rest) > 0; rest = rest[2:] {
		sum += uint32(binary.BigEndian.Uint16(rest))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	binary.BigEndian.PutUint16(segment[16:], ^uint16(sum))
	return packet
}
