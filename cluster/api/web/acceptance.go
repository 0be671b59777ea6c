package web

import (
	"net/http"

	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/consequence"
)

// Acceptance returns the consequences that a request accepts; nil if it doesn't have calls.AcceptHeader.
func Acceptance(r *http.Request) *consequence.Acceptance {
	if values := r.Header.Values(calls.AcceptHeader); values != nil {
		return consequence.ParseHeader(values)
	}
	return nil
}

// SendUnaccepted refuses a request because of consequences that it doesn't accept.
func SendUnaccepted(w http.ResponseWriter, missing []*consequence.Consequence) {
	refusal := Refuse(http.StatusConflict, consequence.Explain(missing)).WithCode(calls.CodeUnaccepted)
	SetCode(w, refusal.Status, refusal)
	Value(w, refusal.Status, map[string]any{"message": refusal.Text, "consequences": ConsequencesJSON(missing)})
}

// ConsequencesJSON returns consequences as plans and refusals contain them.
func ConsequencesJSON(all []*consequence.Consequence) []map[string]any {
	return Convert(all, func(c *consequence.Consequence) map[string]any {
		return map[string]any{"kind": c.Kind, "subject": c.Subject, "text": c.Text}
	})
}
