// Package refusal creates the responses with which Marathon and its parts refuse a request.
package refusal

import (
	"fmt"
	"strings"

	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// HTTP status codes of errors.
const (
	StatusBadRequest  = 400
	StatusForbidden   = 403
	StatusNotFound    = 404
	StatusConflict    = 409
	StatusOutdated    = 412
	StatusInvalid     = 422
	StatusUnavailable = 503
)

// codeDeploying lets the web UI use its own words, because the texts name the flag --force, which many commands have.
const codeDeploying = "deploying"

func refuse(status int32, format string, args ...any) *pb.Refused {
	return &pb.Refused{Status: status, Message: fmt.Sprintf(format, args...)}
}

// Forbidden refuses a request that its sender may not make.
func Forbidden(format string, args ...any) *pb.Refused {
	return refuse(StatusForbidden, format, args...)
}

// NotFound refuses a request that names something that doesn't exist.
func NotFound(format string, args ...any) *pb.Refused {
	return refuse(StatusNotFound, format, args...)
}

// Conflict refuses a request that the present state doesn't allow.
func Conflict(format string, args ...any) *pb.Refused {
	return refuse(StatusConflict, format, args...)
}

// Deploying refuses a request that would have to replace a deployment in progress.
func Deploying(format string, args ...any) *pb.Refused {
	return &pb.Refused{Status: StatusConflict, Code: codeDeploying, Message: fmt.Sprintf(format, args...)}
}

// OnlySecrets refuses a rollback that would undo nothing but a change of these secrets.
func OnlySecrets(names []string) *pb.Refused {
	return Invalid("Nothing was changed, because only the secret %s differs, and a rollback keeps its value. "+
		"To restore that, use `troupe secret rollback %s`", strings.Join(names, ", "), names[0])
}

// Unaccepted refuses a request that doesn't accept all its consequences. It returns nil if it does, or if it has no acceptance.
func Unaccepted(acceptance *consequence.Acceptance, all []*consequence.Consequence) *pb.Refused {
	missing := acceptance.Missing(all)
	if acceptance == nil || missing == nil {
		return nil
	}
	return &pb.Refused{Status: StatusConflict, Code: calls.CodeUnaccepted, Message: consequence.Explain(missing), Consequences: missing}
}

// Outdated refuses a request that is based on an earlier state.
func Outdated(format string, args ...any) *pb.Refused {
	return refuse(StatusOutdated, format, args...)
}

// Invalid refuses a request that has an invalid value.
func Invalid(format string, args ...any) *pb.Refused {
	return refuse(StatusInvalid, format, args...)
}

// Unavailable refuses a request that can succeed later.
func Unavailable(format string, args ...any) *pb.Refused {
	return refuse(StatusUnavailable, format, args...)
}

// NoSuchApp returns the error for an unknown app or pod.
func NoSuchApp(id string, pod bool) *pb.Refused {
	if pod {
		return NotFound("Pod '%s' does not exist", id)
	}
	return NotFound("App '%s' does not exist", id)
}
