package chronos

import (
	"encoding/json"
	"net/http"

	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/chronos"
)

// edit handles /edit, which Chronos doesn't have. It makes the changes from the definition `base` to the definition `job`.
func (g *Gateway) edit(w http.ResponseWriter, r *http.Request, _ string) {
	var put *pb.PutJob
	decode := func(body []byte) (err error) {
		if put, err = readPut(body); err == nil && put.Base == nil {
			return web.BadRequest("Expected an object with the definitions base and job")
		}
		return err
	}
	if g.Allowed(w, r, http.MethodPost) && g.ReadJSON(w, r, decode) {
		g.change(w, r, put)
	}
}

// readPut parses a job, or an edit with the members base and job.
func readPut(text []byte) (put *pb.PutJob, err error) {
	put = &pb.PutJob{Job: &pb.Job{}}
	var edit struct{ Base, Job json.RawMessage }
	if json.Unmarshal(text, &edit) == nil && edit.Base != nil && edit.Job != nil {
		put.Base, text = &pb.Job{}, edit.Job
		if _, err := read(edit.Base, put.Base); err != nil {
			return put, err
		}
	}
	_, err = read(text, put.Job)
	put.Dependent = len(put.Job.Parents) > 0
	return put, err
}
