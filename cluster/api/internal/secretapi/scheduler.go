package secretapi

import (
	"context"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// This file creates and verifies the credential of an app that is a scheduler. Its secret names the task, and ends with a key that is
// derived from these names.

var secretEncoding = base64.RawURLEncoding

func (s *Server) schedulerSecret(ctx context.Context, task *mesos.Task) (string, error) {
	names := access.TaskSecretPrefix
	for _, id := range []string{task.AgentId.GetValue(), task.FrameworkId.GetValue(), task.TaskId.GetValue()} {
		names += secretEncoding.EncodeToString([]byte(id)) + "."
	}
	key, err := s.Store.Derive(ctx, names)
	return names + secretEncoding.EncodeToString(key), err
}

// isScheduler reports whether a task, which can be nil, has asked for a credential and belongs to a group.
func (s *Server) isScheduler(task *mesos.Task) bool {
	asks := func(label *mesos.Label) bool {
		return label.GetKey() == marathon.FrameworkLabel && label.GetValue() == "true"
	}
	return slices.ContainsFunc(task.GetLabels().GetLabels(), asks) && s.groupOf(task) != "/"
}

func (s *Server) sendSchedulerSecret(w http.ResponseWriter, r *http.Request, task *mesos.Task) error {
	if !s.isScheduler(task) {
		return handler.Forbid(errors.New("only a task in a group, with the label " + marathon.FrameworkLabel + "=true, gets a credential"))
	}
	secret, err := s.schedulerSecret(r.Context(), task)
	if err != nil {
		return err
	}
	if !s.Access.IsClosed() { // Anybody can run frameworks, so the secret needs no protection.
		return sendBytes(w, []byte(secret))
	}
	return sendValue(w, r, []byte(secret))
}

// GroupOfScheduler implements access.TaskVerifier.
func (s *Server) GroupOfScheduler(ctx context.Context, secret string) string {
	parts := strings.SplitN(strings.TrimPrefix(secret, access.TaskSecretPrefix), ".", 4)
	if len(parts) != 4 {
		return ""
	}
	name := func(i int) string {
		decoded, _ := secretEncoding.DecodeString(parts[i]) // The comparison below refuses an invalid text.
		return string(decoded)
	}
	task := s.View.ActiveTask(name(0), name(1), name(2), "")
	if !s.isScheduler(task) {
		return ""
	}
	if expected, err := s.schedulerSecret(ctx, task); err != nil || subtle.ConstantTimeCompare([]byte(expected), []byte(secret)) != 1 {
		return ""
	}
	return s.groupOf(task)
}
