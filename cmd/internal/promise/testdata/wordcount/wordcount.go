// Package wordcount counts words on a cluster. One task for each text, which is fetched by URI, counts the words in it.
// A final task fetches these counts from the sandboxes and adds them up.
package wordcount

import (
	"fmt"

	"github.com/troupe-project/troupe/actors/framework"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

const (
	// Writes the sorted words of a text with their counts, one per line. The C locale makes the order the same
	// everywhere.
	countPiece = `export LC_ALL=C; tr -cs '[:alpha:]' '\n' < "$PIECE" | tr '[:upper:]' '[:lower:]' | grep . | sort | uniq -c > counts`
	addUp      = `export LC_ALL=C; awk '{n[$2] += $1} END {for (w in n) print n[w], w}' counts-* | sort -k1,1nr -k2 | tee result`
	each       = "cpus:0.1;mem:32"
	maxRetries = 3
)

// Count is the scheduler.
type Count struct {
	waiting []*mesos.TaskInfo
	pieces  map[string]string // URI of the text, by task ID
	counts  []*mesos.CommandInfo_URI
	retries map[string]int
	offers  map[string]*mesos.Offer // offer on which each task was launched
}

// New counts the words in the files with these URIs.
func New(uris []string) *Count {
	c := &Count{pieces: map[string]string{}, retries: map[string]int{}, offers: map[string]*mesos.Offer{}}
	for i, uri := range uris {
		c.addPiece(fmt.Sprintf("count-%d", i), uri)
	}
	return c
}

func (c *Count) addPiece(id, uri string) {
	task := framework.Command(id, countPiece, each)
	task.Command.Uris = []*mesos.CommandInfo_URI{{Value: &uri, OutputFile: new("piece"), Extract: new(false)}}
	task.Command.Environment = &mesos.Environment{Variables: []*mesos.Environment_Variable{
		{Name: new("PIECE"), Value: new("piece")},
	}}
	c.pieces[id] = uri
	c.waiting = append(c.waiting, task)
}

// Offers launches waiting tasks on the offers.
func (c *Count) Offers(s *framework.Session, offers []*mesos.Offer) {
	for _, offer := range offers {
		taken, left := framework.Fill(offer, c.waiting)
		if c.waiting = left; len(taken) == 0 {
			s.Decline(offer)
			continue
		}
		for _, task := range taken {
			c.offers[task.GetTaskId().GetValue()] = offer
		}
		s.Launch(offer, taken...)
	}
}

// Update collects counts, retries failed tasks, and finishes with the sum.
func (c *Count) Update(s *framework.Session, status *mesos.TaskStatus) {
	id := status.GetTaskId().GetValue()
	uri := c.pieces[id] // empty for the final task
	switch {
	case !status.GetState().IsTerminal():
	case status.GetState() != mesos.TaskState_TASK_FINISHED:
		if c.retries[uri]++; uri == "" || c.retries[uri] > maxRetries {
			s.Finish("", fmt.Errorf("task %s: %v: %s", id, status.GetState(), status.GetMessage()))
			return
		}
		delete(c.pieces, id)
		c.addPiece(id+"+", uri)
		s.Revive()
	case uri == "":
		s.Finish(framework.SandboxURL(c.offers[id], s.FrameworkID(), id, "result"), nil)
	default:
		c.counted(s, id)
	}
}

func (c *Count) counted(s *framework.Session, id string) {
	c.counts = append(c.counts, &mesos.CommandInfo_URI{
		Value:      new(framework.SandboxURL(c.offers[id], s.FrameworkID(), id, "counts")),
		OutputFile: new(fmt.Sprintf("counts-%d", len(c.counts))),
		Extract:    new(false),
	})
	delete(c.pieces, id)
	if len(c.pieces) == 0 {
		sum := framework.Command("add-up", addUp, each)
		sum.Command.Uris = c.counts
		c.waiting = append(c.waiting, sum)
		s.Revive()
	}
}
