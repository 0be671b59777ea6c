package router

import (
	"context"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// watchRoutes sends a value after changes that can affect the IPv4 routes of the calling thread's namespace, until ctx ends.
// It combines the changes that occur while the channel is full.
func watchRoutes(ctx context.Context, changed chan<- struct{}) error {
	// The kernel doesn't report the routes that it removes with an interface or an address.
	const groups = unix.RTMGRP_IPV4_ROUTE | unix.RTMGRP_LINK | unix.RTMGRP_IPV4_IFADDR
	socket, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return fmt.Errorf("subscribe to changes of routes: %w", err)
	}
	if err := unix.Bind(socket, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups}); err != nil {
		unix.Close(socket)
		return fmt.Errorf("subscribe to changes of routes: %w", err)
	}
	file := os.NewFile(uintptr(socket), "netlink")
	context.AfterFunc(ctx, func() { file.Close() })
	events, err := file.SyscallConn()
	if err != nil {
		return err
	}
	go func() {
		for events.Read(discardEvents) == nil {
			select {
			case changed <- struct{}{}:
			case <-ctx.Done():
			}
		}
	}()
	return nil
}

// discardEvents empties a socket, and reports whether it had events.
func discardEvents(socket uintptr) (found bool) {
	for ignored := make([]byte, 1); ; found = true {
		if _, err := unix.Read(int(socket), ignored); err != nil && err != unix.ENOBUFS { // ENOBUFS stands for many events.
			return found
		}
	}
}
