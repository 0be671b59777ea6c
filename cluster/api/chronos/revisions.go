package chronos

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/chronos"
	marathonpb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// revisions handles /revisions/GROUP?key=KEY, which Chronos doesn't have. PUT prepares the jobs of a project's revision, and GET tells
// whether they are current.
func (g *Gateway) revisions(w http.ResponseWriter, r *http.Request, path string) {
	if !g.Allowed(w, r, http.MethodGet, http.MethodPut) {
		return
	}
	group, key := appid.Absolute(strings.ToValidUTF8(path, "?")), strings.ToValidUTF8(r.URL.Query().Get("key"), "?")
	if r.Method != http.MethodPut {
		if found, ok := gateway.Ask[*pb.RevisionFound](g.API, w, r, &pb.FindRevision{Group: group, Key: key}); ok {
			web.Value(w, http.StatusOK, gateway.ObjectOf(found))
		}
		return
	}
	call := &pb.PrepareRevision{Group: group, Key: key}
	if !g.ReadJSON(w, r, func(body []byte) error { return readRevision(body, call) }) {
		return
	}
	access.Note(r, append(web.Convert(call.Jobs, (*pb.Job).GetName), call.Remove...)...)
	if prepared, ok := gateway.Ask[*pb.RevisionPrepared](g.API, w, r, call); ok {
		web.Value(w, http.StatusOK, gateway.ObjectOf(prepared))
	}
}

func readRevision(body []byte, call *pb.PrepareRevision) error {
	var request struct {
		Jobs                      []json.RawMessage
		Remove                    []string
		Restores                  string
		Force, ForSteps, Recorded bool
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&request); err != nil {
		return err
	}
	call.Remove, call.Restores, call.Force, call.ForSteps = request.Remove, request.Restores, request.Force, request.ForSteps
	call.Recorded = request.Recorded
	for _, text := range request.Jobs {
		job := &pb.Job{}
		if _, err := read(text, job); err != nil {
			return err
		}
		call.Jobs = append(call.Jobs, job)
	}
	return nil
}

// groupHistory handles /history/GROUP, which Chronos doesn't have.
func (g *Gateway) groupHistory(w http.ResponseWriter, r *http.Request, path string) {
	if !g.Allowed(w, r, http.MethodGet, http.MethodDelete) {
		return
	}
	group := appid.Absolute(strings.ToValidUTF8(path, "?"))
	var call actors.Message = &marathonpb.FindHistory{Group: group}
	if r.Method == http.MethodDelete {
		call = &marathonpb.DeleteHistory{Group: group}
	}
	if found, ok := gateway.Ask[*marathonpb.HistoryFound](g.API, w, r, call); ok {
		web.Value(w, http.StatusOK, map[string][]string{"jobs": append([]string{}, found.Names...)})
	}
}
