package chronos

import (
	"encoding/json"
	"errors"
	"net/http"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/internal/variables"
	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/chronos"
)

// plan handles /plan, which Chronos doesn't have. It accepts a list of jobs or edits, parents first, and returns their
// definitions before and after these changes, without making them.
func (g *Gateway) plan(w http.ResponseWriter, r *http.Request, _ string) {
	var list []json.RawMessage
	if !g.Allowed(w, r, http.MethodPost) || !g.ReadJSON(w, r, func(body []byte) error { return json.Unmarshal(body, &list) }) {
		return
	}
	call, wrong := &pb.PlanJobs{}, []object{}
	refuse := func(i int, message string) { wrong = append(wrong, object{"index": i, "message": message}) }
	for i, text := range list {
		put, err := readPut(text)
		if mistake, ok := errors.AsType[*web.Refusal](err); ok {
			refuse(i, mistake.Text)
		} else if err != nil {
			refuse(i, err.Error())
		}
		call.Jobs = append(call.Jobs, put)
	}
	call = variables.HideFrom(access.Rights(r), call) // The result must not depend on whether the client has guessed a value.
	changes := []object{}
	if len(wrong) == 0 {
		planned, ok := gateway.Ask[*pb.JobsPlanned](g.API, w, r, call)
		if !ok {
			return
		}
		for i, job := range planned.Jobs {
			if job.Refused != "" {
				refuse(i, job.Refused)
				continue
			}
			change := object{"after": definitionJSON(job.After), "next": job.Next}
			if job.Before != nil {
				change["before"] = definitionJSON(job.Before)
				change["differences"] = gateway.Differences(definitionJSON(job.Before), definitionJSON(job.After))
			}
			changes = append(changes, change)
		}
	}
	if len(wrong) > 0 {
		web.Value(w, http.StatusBadRequest, object{"message": "Invalid job definitions", "details": wrong})
		return
	}
	web.Value(w, http.StatusOK, object{"changes": changes})
}

// definitionJSON returns a job without its statistics.
func definitionJSON(job *pb.Job) object {
	shown := jobJSON(job)
	for _, name := range []string{"successCount", "errorCount", "errorsSinceLastSuccess", "lastSuccess", "lastError"} {
		delete(shown, name)
	}
	return shown
}
