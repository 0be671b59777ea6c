package main

import (
	"fmt"
	"path/filepath"
	"time"
)

// This file has the machines for tests of `troupe host`: servers with only sshd, and a laptop.

// startSSH lets the users of a machine log in to all others of the site that have SSH.
func (s *site) startSSH(h *host) { h.StartSSH(filepath.Join(filepath.Dir(s.deb), "keys")) }

// addServer boots hostN with the address 10.0.0.N. It has sshd and the user eve, who may use sudo, but not the package.
func (s *site) addServer() *host {
	s.t.Helper()
	h := s.bootHost()
	s.startSSH(h)
	return h
}

// laptop is a machine with ssh and the program troupe. Its user eve has the package in the folder dist.
type laptop struct {
	*host
	site *site
}

func (s *site) addLaptop() laptop {
	s.t.Helper()
	h := &host{t: s.t, name: "laptop", address: "10.0.0.100"}
	h.Machine = s.Boot(h.name, h.address)
	s.startSSH(h)
	h.Put(s.deb, "/root/troupe.deb")
	h.MustRun(`set -e; useradd --create-home --shell=/bin/bash eve
		dpkg-deb --fsys-tarfile troupe.deb | tar --extract --directory=/ ./usr/bin/troupe
		install --directory --owner=eve /home/eve/dist; mv troupe.deb /home/eve/dist/troupe_1.0.0_$(dpkg --print-architecture).deb`)
	return laptop{h, s}
}

// run runs a command as eve, and returns its output and exit status. Meanwhile, it boots the hosts that reboot.
func (l laptop) run(command string) (output string, status int) {
	l.t.Helper()
	ended := make(chan error, 1)
	go func() {
		var err error
		output, status, err = l.Run(asUser(command))
		ended <- err
	}()
	for {
		select {
		case err := <-ended:
			if err != nil {
				l.t.Fatalf("%s: %v", command, err)
			}
			return output, status
		case <-time.After(200 * time.Millisecond):
			for _, h := range l.site.hosts {
				h.CompleteReboot()
			}
		}
	}
}

// must is like run, but the test fails if the command does.
func (l laptop) must(command string) string {
	l.t.Helper()
	output, status := l.run(command)
	if status != 0 {
		l.t.Fatalf("%s\nends with status %d:\n%s", command, status, output)
	}
	return output
}

// kill runs a command, and kills it with its connections after a time. It reports whether the command was still running.
func (l laptop) kill(after time.Duration, command string) bool {
	l.t.Helper()
	const killed = 137
	output, status := l.run(fmt.Sprintf("timeout --signal=KILL %.2f %s; exit $?", after.Seconds(), command))
	if status != 0 && status != killed {
		l.t.Fatalf("%s\nends with status %d:\n%s", command, status, output)
	}
	l.t.Logf("%s: status %d after at most %v:\n%s", command, status, after, output)
	return status == killed
}
