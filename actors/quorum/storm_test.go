package quorum_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
)

var errNoLeader = errors.New("no master leads although all of them work")

// storm causes random failures of members while several clients read and change the entries. It returns the violation
// that a checker found, if any.
func storm(t *testing.T, c *cluster) error {
	dice, clients := c.Dice("faults"), c.Dice("clients")
	between := func(least, most time.Duration) time.Duration {
		return least + time.Duration(dice.Intn(int(most-least)))
	}
	asked := uint64(0)
	ask := func(i int) {
		o := c.standby[i]
		if o.epoch == 0 || !c.nodes[i].Running() {
			return
		}
		asked++
		if clients.Intn(2) == 0 {
			c.Send(c.nodes[i].PID("observer"), &local.ReadEntries{Epoch: o.epoch, Correlation: asked})
			return
		}
		change := &local.ChangeEntries{Epoch: o.epoch, Correlation: asked}
		for key := range 5 {
			switch clients.Intn(10) {
			case 0:
				change.Delete = append(change.Delete, fmt.Sprint(key))
			case 1, 2:
				change.Put = append(change.Put, &local.Entry{Key: fmt.Sprint(key), Value: []byte(fmt.Sprint(asked))})
			}
		}
		c.Send(c.nodes[i].PID("observer"), change)
	}
	down := map[int]bool{}
	for begun := c.Elapsed(); c.Elapsed()-begun < 30*time.Second; {
		for i := range c.nodes {
			ask(i)
		}
		i := dice.Intn(len(c.nodes))
		n, disk := c.nodes[i], c.disks[i]
		switch fault := dice.Intn(40); {
		case fault < 6 && n.Running() && !down[i]:
			down[i] = true
			n.Crash()
			if fault == 0 && blank(c) < 0 {
				disk.Lose()
			}
			c.After(between(time.Millisecond, 500*time.Millisecond), func() { down[i] = false; n.Restart() })
		case fault == 6 && n.Running() && !n.Frozen():
			n.Freeze()
			c.After(between(time.Millisecond, 3*time.Second), n.Thaw)
		case fault < 10:
			link := c.Link(n, c.nodes[(i+1)%len(c.nodes)])
			link.Part()
			c.After(between(time.Millisecond, 2*time.Second), link.Heal)
		case fault < 12:
			links := n.Links()
			for _, link := range links {
				if fault == 10 {
					link = link.Reverse()
				}
				link.Block()
			}
			c.After(between(time.Millisecond, 3*time.Second), func() {
				for _, link := range links {
					link.Heal()
				}
			})
		case fault == 12:
			disk.Stalls = between(time.Millisecond, 300*time.Millisecond)
			c.After(time.Second, func() { disk.Stalls = 0 })
		case fault == 13:
			disk.Fails = 0.5
			c.After(300*time.Millisecond, func() { disk.Fails = 0 })
		case fault == 14:
			n.SetClock(between(-time.Hour, time.Hour))
			c.After(between(time.Second, 5*time.Second), func() { n.SetClock(0) })
		}
		if err := c.RunFor(between(time.Millisecond, 200*time.Millisecond)); err != nil {
			return err
		}
	}
	if err := c.RunFor(90 * time.Second); err != nil {
		return err
	}
	last := -1
	for i, o := range c.standby {
		if o.heard.GetLeading() {
			last = i
		}
	}
	if last < 0 {
		for i, o := range c.standby {
			t.Logf("member %d, blank %v, hears %v", i, c.disks[i].Blank(), o.heard)
		}
		return errNoLeader
	}
	c.read(last)
	return c.Finish()
}

func blank(c *cluster) int {
	for i, disk := range c.disks {
		if disk.Blank() {
			return i
		}
	}
	return -1
}

func TestRandomFaults(t *testing.T) {
	hosttest.Long(t)
	done := 0
	for seed := range uint64(20) {
		c := newCluster(t, seed, 3+2*int(seed%2))
		if err := storm(t, c); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		for _, o := range c.standby {
			done += o.done
		}
	}
	if done < 2000 {
		t.Errorf("only %d reads and changes succeeded: the test proves nothing", done)
	}
}

// Seeds with which storm found bugs.
func TestFormerFailures(t *testing.T) {
	for _, seed := range []uint64{
		1106, // A new disk received its log from a leader that was frozen before, and didn't know its successor yet.
		1422, // A member with a new disk was elected by a response to a request from its former life.
	} {
		if err := storm(t, newCluster(t, seed, 3)); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}
