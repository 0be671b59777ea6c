// Command troupe contains all daemons and tools of Troupe: `troupe master`, `troupe agent`, `troupe local`, … If it is
// started with the name of a Mesos program (mesos-master, mesos-slave, mesos-execute, …), it behaves like that program.
package main

import (
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/cmd/troupe/program"
)

func main() {
	live.ShrinkRegistries()
	program.Main()
}
