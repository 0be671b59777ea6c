package node

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/loopback"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// Agents needn't ask for a leader to which they are connected, with or without a quorum.
func TestLeaderAnnouncesItself(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	port, err := loopback.FreePorts(2)
	if err != nil {
		t.Fatal(err)
	}
	single, member := fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+1)
	startBrittleMaster(t, processtest.TempDir(t), single)
	startBrittle(t, MasterOptions{Place: Place{Bind: member}, WorkDir: processtest.TempDir(t), Quorum: &Quorum{Members: []string{member}, Self: member}})
	for address, members := range map[string][]string{single: nil, member: {member}} {
		agent := startBrittleAgentOf(t, address, processtest.TempDir(t), "127.0.0.1:0")
		hosttest.Eventually(t, "the confirmation of "+address, func() error {
			if agent.transport.LeaderConfirmation(members, time.Hour) == 0 {
				return errors.New("none has arrived")
			}
			return nil
		})
	}
}
