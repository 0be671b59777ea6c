package apply

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/messages/consequence"
	"github.com/troupe-project/troupe/messages/text"
)

// savedPlan is a plan in a file, to be applied after its approval.
type savedPlan struct {
	// Format is the version of this format. The name distinguishes it from definitions.
	Format  int           `json:"troupePlan"`
	Force   bool          `json:"force,omitempty"`
	Changes []savedChange `json:"changes"`
	// Project is nil without a Compose file.
	Project *outline `json:"project,omitempty"`
	// Cluster is missing in the plans of earlier builds.
	Cluster savedCluster `json:"cluster,omitzero"`
}

// planFormat is the current version of the format. The fields of the earlier versions have kept their meaning.
const planFormat = 3

// largePlan is the size above which a file is only read as a plan if it begins like one. Plans can be larger than the
// files from which they were made.
const largePlan = 4 << 20

type savedChange struct {
	Kind        string         `json:"kind"`
	ID          string         `json:"id"`
	Action      string         `json:"action"`
	Definition  map[string]any `json:"definition,omitempty"`
	After       map[string]any `json:"after,omitempty"`
	VersionInfo map[string]any `json:"versionInfo,omitempty"`
	Before      map[string]any `json:"before,omitempty"` // of a job
	Warnings    []string       `json:"warnings,omitempty"`
	First       bool           `json:"first,omitempty"`
	Writers     []string       `json:"writers,omitempty"`
	Images      []string       `json:"images,omitempty"`
	// WithData contains the named volumes of the app that were not empty.
	WithData []string `json:"volumesWithData,omitempty"`
	Compose  bool     `json:"compose,omitempty"`
	Secrets  []string `json:"secrets,omitempty"`
	// Version and OwnVolumes describe an app or a pod that is removed. Plans of earlier builds lack them.
	Version    string   `json:"version,omitempty"`
	OwnVolumes []string `json:"ownVolumes,omitempty"`
	// Consequences are missing in the plans of 0.4.0. Marathon finds those of apps again.
	Consequences []*consequence.Consequence `json:"consequences,omitempty"`
}

// save writes the changes to a file that only its owner can read, because definitions can contain secrets.
func (p planner) save(ctx context.Context, path string, cluster savedCluster, changes []change) (err error) {
	if err := checkCompared(changes); err != nil {
		return err
	}
	plan := savedPlan{Format: planFormat, Force: p.force, Changes: []savedChange{}, Project: p.outline, Cluster: cluster}
	if p.outline != nil {
		if p.outline.LastRevision, err = p.marathon.LastRevision(ctx, p.outline.Group); err != nil {
			return err
		}
	}
	for _, c := range changes {
		if c.Kind == builtImage && !c.definition.fromCompose {
			return fmt.Errorf("a saved plan can't build the %s; push it with `troupe image push --build`, and name it in the file", c.title())
		}
		if c.Kind == storedSecret || c.Kind == filledVolume || c.Kind == builtImage {
			return fmt.Errorf("a saved plan can't contain the data of the %s; apply the Compose file itself", c.title())
		}
		if c.isOne() {
			withData := slices.DeleteFunc(sortedKeys(document.WrittenVolumes(c.ID, c.after)), func(name string) bool { return slices.Contains(c.empty, name) })
			plan.Changes = append(plan.Changes, savedChange{
				c.Kind, c.ID, c.Action, c.definition.fields, c.after, c.versionInfo, c.before, c.Warnings, c.first, c.writers, c.images, withData,
				c.definition.fromCompose, c.secrets, c.version, c.Volumes, c.Consequences,
			})
		}
	}
	written, err := text.JSON(plan)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if info, noInfo := file.Stat(); noInfo == nil && info.Mode().IsRegular() {
		err = file.Chmod(0o600) // It may have existed with other permissions.
	}
	if err == nil {
		_, err = file.Write(append(written, '\n'))
	}
	return errors.Join(err, file.Close())
}

// openPlan reads a saved plan. It returns nil if the file contains something else.
func openPlan(path string) (*savedPlan, error) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return nil, nil // Definitions can also be in folders and pipes.
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	input := bufio.NewReader(file)
	if head, _ := input.Peek(64); info.Size() > largePlan && !bytes.Contains(head, []byte(`"troupePlan"`)) {
		return nil, nil
	}
	decoder := json.NewDecoder(input)
	decoder.UseNumber() // as in the files
	plan := &savedPlan{}
	if decoder.Decode(plan) != nil || plan.Format == 0 {
		return nil, nil
	}
	if plan.Format > planFormat {
		return nil, fmt.Errorf("%s was saved by a newer version of troupe; run `troupe plan` again with this one", path)
	}
	return plan, nil
}

func (p savedPlan) changes() []change {
	all := make([]change, len(p.Changes))
	for i, c := range p.Changes {
		all[i] = change{
			Kind: c.Kind, ID: c.ID, Action: c.Action, Warnings: c.Warnings, first: c.First, writers: c.Writers, images: c.Images,
			definition: definition{kind: c.Kind, id: c.ID, fields: c.Definition, fromCompose: c.Compose}, after: c.After, versionInfo: c.VersionInfo, before: c.Before,
			secrets: c.Secrets, Consequences: c.Consequences,
		}
	}
	return all
}

// comparedVersion returns the version that an app or a pod must keep for a saved plan to remove it. Scaling an app doesn't change it.
func comparedVersion(service apps.Definition) string {
	return cmp.Or(service.ConfiguredAt, service.Version)
}

func errOutdated(name string) error {
	return fmt.Errorf("%s has been modified since it was compared with the file; run `troupe plan` again", name)
}

// checkServices returns an error if an app of a saved plan has changed since, or if a removal would delete more than the plan has
// shown. Marathon doesn't check removals, and it checks each deployment only when other ones may have begun.
func (p planner) checkServices(ctx context.Context, saved *savedPlan) error {
	if !slices.ContainsFunc(saved.Changes, func(c savedChange) bool { return c.Kind == app || c.Kind == pod }) {
		return nil
	}
	existing, err := builtin.AfterStart(ctx, p.marathon.Existing)
	if err != nil {
		return err
	}
	byID := map[string]apps.Definition{}
	for _, service := range existing.Services {
		byID[service.ID] = service
	}
	var all []error
	for _, c := range saved.Changes {
		now, exists := byID[c.ID]
		switch configuredAt, _ := c.VersionInfo["lastConfigChangeAt"].(string); {
		case c.Kind == app && c.Action != remove && now.ConfiguredAt != configuredAt:
			all = append(all, errOutdated(c.ID))
		case c.Action != remove || c.Version == "" || !exists:
		case comparedVersion(now) != c.Version:
			all = append(all, errOutdated(c.ID))
		default:
			volumes, err := apps.OwnVolumes(ctx, p.marathon.API, c.ID, c.Kind == pod)
			if err == nil && (len(volumes) > len(c.OwnVolumes) || len(without(volumes, c.OwnVolumes)) > 0) {
				err = fmt.Errorf("%s has volumes that the plan hasn't shown, and its removal would delete them; run `troupe plan` again", c.ID)
			}
			all = append(all, err)
		}
	}
	return errors.Join(all...)
}

// checkVolumes returns an error if an app of a saved plan would get an empty volume that had data when the plan was made.
func (p planner) checkVolumes(ctx context.Context, saved *savedPlan) error {
	var services []savedChange
	var fields []map[string]any
	var predecessors, images []string
	for _, c := range saved.Changes {
		if c.First && c.Kind != job {
			predecessors = append(predecessors, c.ID)
		}
		if (c.Kind == app || c.Kind == pod) && c.Action != remove {
			services, fields, images = append(services, c), append(fields, c.Definition), append(images, c.Images...)
		}
	}
	if !slices.ContainsFunc(services, func(c savedChange) bool { return len(c.WithData) > 0 }) {
		return nil
	}
	// Marathon refuses invalid definitions again when they are applied.
	planned, _, err := p.marathon.WithImages(distinct(images)).Plan(ctx, fields, p.force, predecessors...)
	for i, now := range planned {
		for _, effect := range now.Volumes {
			if effect.Empty && slices.Contains(services[i].WithData, effect.Name) {
				err = errors.Join(err, fmt.Errorf("app %s: the volume %s has lost its data since the plan was made; run `troupe plan` again", services[i].ID, effect.Name))
			}
		}
	}
	return err
}

// checkJobs returns an error if a job of a saved plan has changed since.
func (p planner) checkJobs(ctx context.Context, changes []change) error {
	var scheduled []definition
	var before []map[string]any
	for _, c := range changes {
		if c.Kind == job && c.Action != remove {
			scheduled, before = append(scheduled, c.definition), append(before, c.before)
		}
	}
	if len(scheduled) == 0 {
		return nil
	}
	planned, _, err := p.chronos.Plan(ctx, fieldsOf(scheduled))
	if err != nil {
		return err
	}
	for i, now := range planned {
		expected, err := text.JSON(before[i])
		if err != nil {
			return err
		}
		if found, err := text.JSON(now.Before); err != nil || !bytes.Equal(found, expected) {
			return errors.Join(err, errOutdated("job "+scheduled[i].id))
		}
	}
	return nil
}

// updateOutline gives the jobs that a saved plan doesn't change their present definitions, so that its revision undoes no later change.
// It returns an error if the project has a later revision.
func (p planner) updateOutline(ctx context.Context, changes []change) error {
	o := p.outline
	if o == nil {
		return nil
	}
	outdated := errOutdated("project " + o.Group)
	last, err := builtin.AfterStart(ctx, func(ctx context.Context) (string, error) { return p.marathon.LastRevision(ctx, o.Group) })
	if err != nil || last != o.LastRevision {
		return cmp.Or(err, outdated)
	}
	if len(o.Jobs) == 0 {
		return nil
	}
	planned, invalid, err := p.chronos.Plan(ctx, o.Jobs)
	if err != nil || invalid != nil {
		return cmp.Or(err, outdated)
	}
	var present []object
	for i, now := range planned {
		isChanged := slices.ContainsFunc(changes, func(c change) bool { return c.Kind == job && c.ID == o.Jobs[i]["name"] })
		if isChanged || reflect.DeepEqual(now.Before, now.After) {
			present = append(present, o.Jobs[i])
		} else if jobs.GroupOf(now.Before) == o.Group {
			present = append(present, now.Before)
		}
	}
	o.Jobs = present
	return nil
}
