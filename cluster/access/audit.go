package access

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"strings"

	"github.com/rs/zerolog"
)

// auditRecord is the response of a request, which logs one line if the request is a change, runs a command in a task, or
// is refused. It does so when the response begins, because a terminal can stay open for hours.
type auditRecord struct {
	http.ResponseWriter
	log                       *zerolog.Logger
	principal, address        string
	action, object            string
	changes, hasProof, logged bool
}

type auditKey struct{}

// audit starts the record of a request. Its object is the path without the query, which can contain values.
func (g *Guard) audit(w http.ResponseWriter, r *http.Request, rule Rule, endpoint string) (*auditRecord, *http.Request) {
	record := &auditRecord{
		ResponseWriter: w, log: &g.Log, address: r.RemoteAddr, action: r.Method, object: r.URL.Path,
		hasProof: r.Header.Get("Authorization") != "" || endpoint == "/session", // A login has it in its body.
		// The endpoints of Mesos that only read accept all methods. Admit decides for services, and Allows for calls.
		changes: !onlyReads(r.Method, "") && endpoint != "/api/v1" && (rule.Realm == ReadWrite || rule.Groups && len(rule.Within) == 0),
	}
	return record, r.WithContext(context.WithValue(r.Context(), auditKey{}, record))
}

// recordOf returns the record of a request. Without a guard, it is one that is never logged.
func recordOf(r *http.Request) *auditRecord {
	if record, found := r.Context().Value(auditKey{}).(*auditRecord); found {
		return record
	}
	return &auditRecord{}
}

// longestObject limits the size of a line for a request that changes thousands of apps.
const longestObject = 2000

// Note adds the objects of a request to its line in the audit trail, if its path doesn't name them. They must not contain
// secret values. Call it before the response.
func Note(r *http.Request, objects ...string) {
	if len(objects) > 0 {
		recordOf(r).object += " " + strings.Join(objects, ", ")
	}
}

// NoteChange sets whether a request is logged if it isn't refused, where its method doesn't imply that.
func NoteChange(r *http.Request, changes bool) { recordOf(r).changes = changes }

func (a *auditRecord) finish(status int) {
	refused := status == http.StatusForbidden || status == http.StatusUnauthorized && a.hasProof
	if !a.logged && (refused || a.changes && status != http.StatusUnauthorized && status != http.StatusTemporaryRedirect) {
		if len(a.object) > longestObject {
			a.object = strings.ToValidUTF8(a.object[:longestObject], "") + "…"
		}
		a.log.Info().Str("principal", a.principal).Str("address", a.address).Str("action", a.action).Str("object", a.object).Int("status", status).Msg("audit")
	}
	a.logged = true
}

func (a *auditRecord) WriteHeader(status int) {
	a.finish(status)
	a.ResponseWriter.WriteHeader(status)
}

func (a *auditRecord) Write(data []byte) (int, error) {
	a.finish(http.StatusOK)
	return a.ResponseWriter.Write(data)
}

// FlushError supports http.ResponseController.
func (a *auditRecord) FlushError() error {
	a.finish(http.StatusOK)
	return http.NewResponseController(a.ResponseWriter).Flush()
}

// Hijack implements http.Hijacker.
func (a *auditRecord) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	a.finish(http.StatusSwitchingProtocols)
	return http.NewResponseController(a.ResponseWriter).Hijack()
}

// Unwrap supports http.ResponseController.
func (a *auditRecord) Unwrap() http.ResponseWriter { return a.ResponseWriter }
