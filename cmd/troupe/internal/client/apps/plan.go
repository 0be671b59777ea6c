package apps

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/pattern"
)

// PlannedService is the effect of a definition on an app or a pod.
type PlannedService struct {
	Before, After map[string]any // normalized; Before is nil if it is created
	Same, Restart bool
	Replaced      int            // number of existing instances that are replaced
	Unfinished    bool           // An earlier change is incomplete.
	VersionInfo   map[string]any // of the existing one
	Volumes       []VolumeEffect
	// Warnings concern the data of apps outside the plan. A warning with Empty applies only if the volume has no data.
	Warnings []VolumeEffect
	// BalancerPorts are the fixed ports of the app that load balancers have, as host:port.
	BalancerPorts []string
	NewImages     []string // NAME@DIGEST
	// Blocked is the JSON of pb.BlockedUpdate; nil unless the update will wait for the place of an old instance.
	Blocked *struct {
		Reason struct{ Text, Advice string }
		CPUs   float64
	}
	// PredecessorImage is the image of the removed app whose data this new app takes over.
	PredecessorImage string
	gates            plannedGates
	// formerImage and nextImage replace the tags in Before and After if their digests are known.
	formerImage, nextImage string
}

// Releases returns the apps whose releases the change runs.
func (s PlannedService) Releases() []string { return s.gates.Releases }

// VolumeEffect is what a change of an app means for its data; see pb.VolumeEffect.
type VolumeEffect struct {
	Name, Text, Kind string
	Warning, Empty   bool
}

// UnmarshalJSON treats the warnings of version 0.4.0, which have no kinds, as consequences.
func (e *VolumeEffect) UnmarshalJSON(text []byte) error {
	type plain VolumeEffect
	effect := plain{Kind: consequence.LeaveData}
	err := json.Unmarshal(text, &effect)
	if *e = VolumeEffect(effect); !e.Warning {
		e.Kind = ""
	}
	return err
}

// Consequence returns nil if no request has to accept the effect of a change of this app.
func (e VolumeEffect) Consequence(appID string) *consequence.Consequence {
	if e.Kind == "" {
		return nil
	}
	return consequence.New(e.Kind, cmp.Or(e.Name, appID), "app %s %s", appID, e.Text)
}

type plannedGates struct {
	Releases []string // apps whose releases run first
	Canaries int
}

// Invalid is a mistake in one of the definitions.
type Invalid struct {
	Index   int
	Path    string // such as /container/docker/image
	Message string
}

// mistakePath matches the path of a mistake in a list: (3)/container/docker/image.
var mistakePath = pattern.Of(`^\((\d+)\)(.*)$`)

// Plan compares definitions with the existing apps and pods. force means that the numbers of instances in the
// definitions count even if the apps were scaled since. The apps in writers don't count as other writers of volumes.
func (d Declared) Plan(ctx context.Context, definitions []map[string]any, force bool, writers ...string) ([]PlannedService, []Invalid, error) {
	plan, err := d.plan(ctx, definitions, force, url.Values{"writer": writers})
	return plan.Services, plan.Invalid, err
}

// GroupPlan is the effect of definitions on their groups.
type GroupPlan struct {
	// Services has one entry for each definition, unless some are invalid.
	Services []PlannedService
	Invalid  []Invalid
	Unlisted []*pb.UnlistedApp
}

// Unlisted contains the IDs of the apps that the files of their groups no longer list.
type Unlisted struct{ Remove, Keep []string }

// maxUnlisted limits the bytes with which a URL names unlisted apps. Proxies often accept only 8 KB.
const maxUnlisted = 4000

// PlanGroups is like Plan, for definitions that describe whole groups.
func PlanGroups(ctx context.Context, d Declared, definitions []map[string]any, force bool, unlisted Unlisted, existing Existing) (plan GroupPlan, err error) {
	query := url.Values{"remove": unlisted.Remove, "unlisted": unlisted.Keep}
	fits := len(query.Encode()) <= maxUnlisted
	if !fits {
		clear(query)
	}
	if len(definitions) > 0 { // Marathon refuses an empty list.
		if plan, err = d.plan(ctx, definitions, force, query); err != nil || plan.Invalid != nil || fits {
			return plan, err
		}
	}
	return plan.withEffects(existing, unlisted)
}

// plan requests a plan from Marathon. It modifies query.
func (d Declared) plan(ctx context.Context, definitions []map[string]any, force bool, query url.Values) (plan GroupPlan, err error) {
	if d.files == nil { // Marathon expects the parameter files.
		d = d.FromFiles(make([]string, len(definitions)))
	}
	query["image"], query["files"] = d.Images, []string{strings.Join(d.files, ".")}
	if force {
		query.Set("instances", "force")
	}
	if d.Base != "" {
		query.Set("base", d.Base)
	}
	var answer struct {
		Changes []struct {
			PlannedService
			plannedGates
		}
		Unlisted []*pb.UnlistedApp
	}
	_, err = builtin.AfterStart(ctx, func(ctx context.Context) (any, error) {
		return nil, d.Call(ctx, "POST", "/v2/plan?"+query.Encode(), plain(definitions), &answer)
	})
	if refused, is := errors.AsType[*builtin.Refusal](err); is && len(refused.Mistakes) > 0 {
		return GroupPlan{Invalid: invalidIn(refused)}, nil
	} else if err != nil {
		return plan, cmp.Or(d.Unsupported(err, "can't plan changes"), err)
	}
	if len(answer.Changes) != len(definitions) {
		return plan, fmt.Errorf("unexpected response of %s to /v2/plan", d.Name())
	}
	plan.Unlisted = answer.Unlisted
	for _, change := range answer.Changes {
		maps.DeleteFunc(change.Before, isShownOnly)
		maps.DeleteFunc(change.After, isShownOnly)
		change.gates = change.plannedGates
		change.Volumes = append(change.Volumes, d.imageEffects(ctx, change.PlannedService)...)
		plan.Services = append(plan.Services, change.PlannedService)
	}
	return plan, nil
}

func invalidIn(refused *builtin.Refusal) (all []Invalid) {
	for _, mistake := range refused.Mistakes {
		one := Invalid{Path: mistake.Path}
		if parts := mistakePath().FindStringSubmatch(mistake.Path); parts != nil {
			one.Index, _ = strconv.Atoi(parts[1])
			one.Path = parts[2]
		}
		for _, one.Message = range mistake.Errors {
			all = append(all, one)
		}
	}
	return all
}
