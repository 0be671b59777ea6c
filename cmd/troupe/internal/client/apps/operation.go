// Package apps plans and changes apps, follows their operations, and explains their state, for all commands.
package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/references"
)

// This file asks Marathon for an operation, and watches it. Marathon completes it without the command.

// Request is the body of POST /v2/operations.
type Request struct {
	Kind        string           `json:"kind"`
	Definitions []map[string]any `json:"definitions,omitempty"`
	Remove      []string         `json:"remove,omitempty"`
	Apps        []string         `json:"apps,omitempty"`
	Group       string           `json:"group,omitempty"`
	Version     string           `json:"version,omitempty"`
	Deployment  string           `json:"deployment,omitempty"`
	Base        string           `json:"base,omitempty"`
	Profiles    []string         `json:"profiles,omitempty"`
	Message     string           `json:"message,omitempty"`
	// Secrets names the secrets that the command has just changed.
	Secrets        []string  `json:"secrets,omitempty"`
	Rollback       *bool     `json:"rollback,omitempty"`
	Together       bool      `json:"together,omitempty"`
	TimeoutSeconds float64   `json:"timeoutSeconds,omitempty"`
	Revision       *Revision `json:"revision,omitempty"`
	Steps          []Step    `json:"steps,omitempty"`
	DryRun         bool      `json:"dryRun,omitempty"`

	// Restored names the apps that a rollback is expected to change, if the other fields don't.
	Restored []string `json:"-"`
	// Parameters is the query of the request, such as image=NAME@DIGEST. It applies to all deployments of the operation.
	Parameters url.Values `json:"-"`
}

// Change is an operation in progress.
type Change struct {
	Rollouts
	Out     io.Writer // for messages
	request Request
	Op      *pb.Operation
	// Before contains the apps whose definitions the request changes, as they were before the operation, by ID.
	Before map[string]marathonapi.App
	// sharing caches the result of sharers. It is nil before the first call.
	sharing []marathonapi.App
	// statuses contains the last progress of each target, by statusKey. The explanation of a timeout repeats it.
	statuses map[string]string

	// The keys of the following maps are indexes of parts.
	announced, reported map[int]bool
	heldSince           map[int]time.Time
}

// Start sends a request, with the flags of the command.
func (f Rollouts) Start(ctx context.Context, out io.Writer, request Request) (*Change, error) {
	if request.TimeoutSeconds = f.Timeout.Seconds(); f.hasRollbackFlag != nil && f.hasRollbackFlag() {
		request.Rollback = f.Rollback
	}
	parameters := url.Values{"minRunningTime": {marathonapi.MinRunningTime}}
	maps.Copy(parameters, request.Parameters)
	if request.Parameters = parameters; *f.Force {
		parameters.Set("force", "true")
	}
	c := &Change{
		Rollouts: f, Out: out, request: request, Before: f.readApps(ctx, request.changedApps()),
		announced: map[int]bool{}, reported: map[int]bool{}, heldSince: map[int]time.Time{}, statuses: map[string]string{},
	}
	start := func(ctx context.Context) error {
		return c.call(ctx, "POST", "/v2/operations?"+parameters.Encode(), request)
	}
	if err := f.Consent.Do(ctx, start); err != nil {
		return nil, cmp.Or(f.Unsupported(err, "can't carry out this change"), explainConflict(ctx, f.API, err))
	}
	c.announce(ctx)
	return c, nil
}

// readApps returns apps by ID, with one request. It ignores errors, which the change then reports; those apps are empty.
func (f Rollouts) readApps(ctx context.Context, ids []string) map[string]marathonapi.App {
	byID := map[string]marathonapi.App{}
	for _, id := range ids {
		byID[id] = marathonapi.AppOf(&pb.AppStatus{App: &pb.App{}})
	}
	switch len(ids) {
	case 0:
	case 1:
		byID[ids[0]], _ = f.App(ctx, ids[0])
	default:
		prefix := ids[0]
		for _, id := range ids {
			for !strings.HasPrefix(id, prefix) {
				prefix = prefix[:len(prefix)-1]
			}
		}
		found, _ := f.AppsMatching(ctx, prefix)
		for _, app := range found {
			if _, isWanted := byID[app.GetId()]; isWanted {
				byID[app.GetId()] = app
			}
		}
	}
	return byID
}

// checkUnlocked returns the error of Start for deployments in progress, without changing anything. Start reports all other errors.
func (f Rollouts) checkUnlocked(ctx context.Context, request Request) error {
	if *f.Force {
		return nil
	}
	request.DryRun = true
	err := f.Call(ctx, "POST", "/v2/operations?"+request.Parameters.Encode(), request, nil)
	if refusal, is := errors.AsType[*builtin.Refusal](err); is && len(refusal.Deployments) > 0 {
		return explainConflict(ctx, f.API, err)
	}
	return nil
}

// changedApps returns the IDs of the apps whose definitions the request changes.
func (r Request) changedApps() (ids []string) {
	for _, definition := range r.Definitions {
		ids = append(ids, appid.Absolute(fmt.Sprint(definition["id"])))
	}
	if r.Kind == "rollback" {
		ids = r.Apps
	}
	return append(ids, r.Restored...)
}

// call sends a request whose response is the operation.
func (c *Change) call(ctx context.Context, method, path string, body any) error {
	op := &pb.Operation{}
	if err := c.Call(ctx, method, path, body, op); err != nil {
		return err
	}
	c.Op = op
	return nil
}

func (c *Change) path() string { return "/v2/operations/" + url.PathEscape(c.Op.Id) }

func (c *Change) refresh(ctx context.Context) error {
	err := c.call(ctx, "GET", c.path(), nil)
	if cli.IsNotFound(err) {
		return fmt.Errorf("the result is unknown, because Marathon no longer has the operation; run the command again: %v", err)
	}
	return err
}

// Follow waits until the operation has ended, and calls ended once for each part that isn't a rollback. The argument err explains why the
// part hasn't succeeded, or is nil. With --detach, Follow doesn't wait, and also calls ended for the parts that are still open. It returns
// the joined errors of these calls.
func (c *Change) Follow(ctx context.Context, ended func(part *pb.Part, err error) error) error {
	line := c.newStatusLine()
	defer line.end()
	var all []error
	for wait := marathonapi.PollInterval / 10; ; wait = marathonapi.PollInterval {
		c.announce(ctx)
		isOver := *c.Detach || !c.isActive()
		for n, part := range c.Op.Parts {
			if !c.reported[n] && part.Undoes == nil && ctx.Err() == nil && (isOver || c.isSettled(n)) {
				line.end()
				c.reported[n], all = true, append(all, ended(part, c.errorOf(ctx, n)))
			}
		}
		if isOver && ctx.Err() == nil {
			line.end()
			err := c.awaitSteps(ctx)
			if err != nil {
				err = cmp.Or(c.interruption(ctx), err)
			}
			return errors.Join(append(all, err)...)
		}
		line.update(ctx)
		var err error
		if sleep.For(ctx, wait) {
			err = c.refresh(ctx)
		}
		if err = cmp.Or(c.interruption(ctx), err); err != nil {
			return errors.Join(append(all, err)...)
		}
	}
}

// isActive reports whether the command should keep waiting, because some part can still make progress. A part that Marathon holds counts
// only until the command's timeout.
func (c *Change) isActive() bool {
	for n, part := range c.Op.Parts {
		switch {
		case part.State == pb.Part_WAITING && slices.ContainsFunc(part.After,
			func(earlier int32) bool { return operation.IsOpen(c.Op.Parts[earlier]) }):
		case !operation.IsOpen(part), part.State == pb.Part_DEPLOYING && (part.Hold != nil || part.Failure != nil):
		case part.Hold == nil:
			return true
		default:
			c.heldSince[n] = cmp.Or(c.heldSince[n], time.Now())
			if *c.Timeout == 0 || time.Since(c.heldSince[n]) < *c.Timeout {
				return true
			}
		}
	}
	return false
}

// isSettled reports whether a part and its rollback have ended.
func (c *Change) isSettled(n int) bool {
	rollback := c.rollbackOf(n)
	return !operation.IsOpen(c.Op.Parts[n]) && (rollback == nil || !operation.IsOpen(rollback))
}

func (c *Change) rollbackOf(n int) *pb.Part {
	for _, part := range c.Op.Parts[n+1:] {
		if part.Undoes != nil && int(part.GetUndoes()) == n {
			return part
		}
	}
	return nil
}

// announce prints the notes and warnings for the parts that have begun since its last call.
func (c *Change) announce(ctx context.Context) {
	for n, part := range c.Op.Parts {
		if c.announced[n] || !HasBegun(part) {
			continue
		}
		if c.announced[n] = true; part.ReplacedFailing && c.request.Kind != "apply" {
			fmt.Fprintf(c.Out, "%s: replacing the deployment in progress, because its new instances fail\n", cli.Printable(part.Targets[0].Id))
		}
		for _, t := range part.Targets {
			ReportOpened(ctx, c.API, c.Out, c.Before[t.Id])
			if isPredecessor(part, t) && c.request.Kind != "rollback" {
				fmt.Fprintf(c.Out, "app %s: stopping before its successor starts\n", t.Id)
			}
		}
	}
}

// HasBegun reports whether Marathon has begun a part.
func HasBegun(part *pb.Part) bool {
	return part.State != pb.Part_WAITING && part.State != pb.Part_REFUSED && part.State != pb.Part_SKIPPED
}

// isPredecessor reports whether a part removes the app t so that another app can take over its volume, port or domain.
func isPredecessor(part *pb.Part, t *pb.Target) bool {
	first := part.Targets[0]
	return t.Goal == pb.Target_REMOVED && part.Undoes == nil && first.Goal != pb.Target_REMOVED && first.RestoredVersion == ""
}

// interruption returns the error for a command that the user has interrupted; otherwise nil. The error describes what continues, and how to
// undo it.
func (c *Change) interruption(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}
	var advice string
	for _, part := range c.Op.Parts {
		for _, t := range part.Targets {
			if advice == "" && operation.IsOpen(part) && t.Goal != pb.Target_NONE && t.Goal != pb.Target_REMOVED && !t.Pod {
				advice = "; run `troupe app cancel " + cli.Printable(t.Id) + "` to cancel it and roll back"
			}
		}
	}
	// `troupe app cancel` doesn't help in these cases: it would start only one app of a group, and keep the new values of secrets.
	switch {
	case c.request.Kind == "stop" && c.request.Group != "":
		advice = "; `troupe app start --group " + cli.Printable(c.request.Group) + "` undoes it when it is complete"
	case c.request.Secrets != nil && c.request.Revision == nil:
		advice = ""
	}
	if *c.Rollback {
		advice = "; Marathon rolls back if new instances fail" + advice
	}
	return fmt.Errorf("%s%s: %w", c.continuation(), advice, context.Cause(ctx))
}

// continuation describes what happens after the command has stopped waiting.
func (c *Change) continuation() string {
	waiting := c.waiting()
	for _, step := range c.Op.Steps {
		if operation.IsOpenStep(step) && step.Step.Kind == references.Step_CHANGE_JOB {
			waiting = append(waiting, "job "+step.Step.Subject)
		}
	}
	if waiting != nil {
		return "the deployment continues, and then Marathon changes " + listOf(waiting)
	}
	return "the deployment continues"
}

// waiting returns the apps whose changes haven't begun.
func (c *Change) waiting() (ids []string) {
	for _, part := range c.Op.Parts {
		for _, t := range part.Targets {
			if part.State == pb.Part_WAITING && t.Goal != pb.Target_NONE {
				ids = append(ids, t.Id)
			}
		}
	}
	return ids
}

// listOf names the first few apps.
func listOf(ids []string) string {
	const shown = 5
	list := cli.Printable(strings.Join(ids[:min(len(ids), shown)], ", "))
	if len(ids) > shown {
		list += fmt.Sprintf(" and %d more", len(ids)-shown)
	}
	return list
}

// Notes returns the IDs of the apps with a note of this kind.
func (c *Change) Notes(kind pb.Note_Kind) (ids []string) {
	for _, note := range c.Op.Notes {
		if note.Kind == kind {
			ids = append(ids, note.AppId)
		}
	}
	return ids
}
