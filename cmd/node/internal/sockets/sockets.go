// Package sockets finds out which process of this host has opened a TCP connection. It reads /proc, which shows the
// sockets of each network namespace with their inodes, and the inodes that each process has open.
//
//	owns, err := sockets.Connection{Client: remote, Server: local}.BelongsTo(firstProcessOfContainer)
package sockets

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/process"
)

// Connection is a TCP connection that this process has accepted.
type Connection struct{ Client, Server netip.AddrPort }

// BelongsTo reports whether the client is in the container with this first process, or is a process of the same user
// outside of containers. Other containers don't count even with the same user: most run as root or as nobody.
func (c Connection) BelongsTo(first int) (bool, error) {
	self := os.Getpid()
	if hasOwnNetwork(first) {
		if _, found, err := c.find(first); found || err != nil {
			return found, err
		}
	}
	client, found, err := c.find(self)
	if !found || client.isOpenIn(self) { // This process connects on behalf of others, as for `troupe forward`.
		return false, err
	}
	// The first process can be a program such as su, which starts the executor as another user.
	if slices.ContainsFunc(append([]int{first}, process.Descendants(first)...), client.isOpenIn) {
		return true, nil
	}
	user, err := userOf(first)
	if err != nil || client.user != user {
		return false, err
	}
	if _, err := os.Readlink(proc(first) + "/ns/pid"); errors.Is(err, fs.ErrPermission) {
		return true, nil // Without CAP_SYS_PTRACE, this process can't inspect those of the user.
	}
	for pid := range process.ReadTable() {
		if (shareIsolation(pid, first) || shareIsolation(pid, self)) && client.isOpenIn(pid) {
			return true, nil
		}
	}
	return false, nil
}

// IsFromHostOf reports whether the client has an address of this host, or can be the container with this first process. A
// router may translate the container's address, so any of its connections to the server counts.
func (c Connection) IsFromHostOf(first int) bool {
	own, _ := host.OuterAddresses() // After an error, only loopback addresses are known.
	if client := c.Client.Addr().Unmap(); client.IsLoopback() || client == c.Server.Addr().Unmap() || slices.Contains(own, client) {
		return true
	}
	if !hasOwnNetwork(first) {
		return false
	}
	all, _ := openSockets(first)
	return slices.ContainsFunc(all, func(s socket) bool { return s.remote == normalized(c.Server) })
}

// socket is one end of a connection.
type socket struct {
	local, remote netip.AddrPort
	user, inode   uint64
}

// lookups is how often a table is read. The kernel can skip an entry if others are removed between two reads.
const lookups = 3

// find returns the client's socket, if it is in the network namespace of a process.
func (c Connection) find(pid int) (client socket, found bool, err error) {
	for range lookups {
		all, err := openSockets(pid)
		if err != nil {
			return socket{}, false, err
		}
		if at := slices.IndexFunc(all, func(s socket) bool { return s.local == normalized(c.Client) && s.remote == normalized(c.Server) }); at >= 0 {
			return all[at], true, nil
		}
	}
	return socket{}, false, nil
}

// synSent is the state of a socket whose connection the server hasn't accepted.
const synSent = 2

// openSockets returns the sockets in the network namespace of a process. It omits closed ones, which seem to belong to root.
func openSockets(pid int) (all []socket, err error) {
	tables, err := procfs.NewFS(proc(pid))
	if err != nil {
		return nil, err
	}
	v4, err := tables.NetTCP()
	if err != nil {
		return nil, err
	}
	v6, err := tables.NetTCP6() // Java also connects to IPv4 addresses with such sockets.
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, line := range slices.Concat(v4, v6) {
		if line.Inode != 0 && line.St != synSent {
			all = append(all, socket{address(line.LocalAddr, line.LocalPort), address(line.RemAddr, line.RemPort), line.UID, line.Inode})
		}
	}
	return all, nil
}

func address(ip net.IP, port uint64) netip.AddrPort {
	parsed, _ := netip.AddrFromSlice(ip)
	return normalized(netip.AddrPortFrom(parsed, uint16(port)))
}

func normalized(address netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(address.Addr().Unmap().WithZone(""), address.Port())
}

// isOpenIn reports whether a process has the socket open.
func (s socket) isOpenIn(pid int) bool {
	descriptors, _ := os.ReadDir(proc(pid) + "/fd") // The process may have exited.
	name := fmt.Sprintf("socket:[%d]", s.inode)
	return slices.ContainsFunc(descriptors, func(descriptor fs.DirEntry) bool {
		target, _ := os.Readlink(proc(pid) + "/fd/" + descriptor.Name())
		return target == name
	})
}

func proc(pid int) string { return fmt.Sprint("/proc/", pid) }

func userOf(pid int) (uint64, error) {
	status, err := host.ReadStatus(proc(pid))
	if err != nil {
		return 0, err
	}
	account, err := status.Account(host.FileID)
	if err != nil {
		return 0, err
	}
	return uint64(account.UID), nil
}

// shareIsolation reports whether two processes see the same processes and files.
func shareIsolation(a, b int) bool { return shareNamespace(a, b, "pid") && shareNamespace(a, b, "mnt") }

func shareNamespace(a, b int, kind string) bool {
	first, err := os.Readlink(proc(a) + "/ns/" + kind)
	second, _ := os.Readlink(proc(b) + "/ns/" + kind)
	return err == nil && first == second
}

// hasOwnNetwork reports whether a process is in another network namespace. The files in /proc/PID/net have other inodes in
// each namespace, and unlike /proc/PID/ns/net, they are visible without CAP_SYS_PTRACE.
func hasOwnNetwork(pid int) bool {
	var its, own unix.Stat_t
	return unix.Stat(proc(pid)+"/net/tcp", &its) == nil && unix.Stat("/proc/self/net/tcp", &own) == nil && its.Ino != own.Ino
}
