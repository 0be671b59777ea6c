// Package postgrestest runs the PostgreSQL of Debian's package for tests and benchmarks.
package postgrestest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// Programs returns the folder with initdb and pgbench; empty if PostgreSQL isn't installed.
func Programs() string {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if len(found) == 0 {
		return ""
	}
	return filepath.Dir(found[len(found)-1])
}

const nobody = 65534

// Start runs a server with a new folder below parent, or below the temporary folder. It listens only on a socket in that folder.
func Start(parent string) (url string, stop func(), err error) {
	if Programs() == "" {
		return "", nil, errors.New("the Debian package postgresql isn't installed")
	}
	dir, err := os.MkdirTemp(parent, "postgres")
	if err != nil {
		return "", nil, err
	}
	attributes := &syscall.SysProcAttr{}
	if os.Geteuid() == 0 { // PostgreSQL refuses to run as root.
		attributes.Credential, err = &syscall.Credential{Uid: nobody, Gid: nobody}, os.Chown(dir, nobody, nobody)
	}
	run := func(program string, args ...string) error {
		command := exec.Command(filepath.Join(Programs(), program), append(args, "--pgdata=data")...)
		command.Dir, command.SysProcAttr, command.WaitDelay = dir, attributes, time.Second
		if output, err := command.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", program, err, output)
		}
		return nil
	}
	stop = func() {
		_ = run("pg_ctl", "stop", "--mode=immediate") // It may not have started.
		os.RemoveAll(dir)
	}
	err = errors.Join(err, run("initdb", "--no-sync", "--username=postgres", "--locale=C"),
		run("pg_ctl", "start", "--log=log", "--options=-c listen_addresses= -k "+dir))
	if err != nil {
		stop()
		return "", nil, err
	}
	return "user=postgres dbname=postgres host=" + dir, stop, nil
}
