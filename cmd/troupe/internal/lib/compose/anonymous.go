package compose

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/compose-spec/compose-go/v2/types"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/anonymous"
	"github.com/troupe-project/troupe/messages/marathon"
)

// This file finds the folders for which Docker creates anonymous volumes: those in the file, and those that images declare with VOLUME.

// setAnonymousVolumes keeps the anonymous volumes in the file.
func (s *composeService) setAnonymousVolumes() {
	var paths []string
	for _, volume := range s.Volumes {
		if volume.Type == types.VolumeTypeVolume && volume.Source == "" && !volume.ReadOnly && misreadAsDrive(volume) == "" {
			paths = append(paths, path.Join("/", volume.Target))
		}
	}
	s.keepPaths(s.placeOf("volumes"), s.app, paths)
}

// isReleaseStep reports whether an app only runs to completion.
func isReleaseStep(app object) bool { return app["release"] != nil && document.Instances(app) == 0 }

// addsInstances reports whether Marathon can give an app several instances, whatever its field instances is.
func addsInstances(app object) bool {
	return app["members"] != nil || app["everyAgent"] == true || app["autoscale"] != nil || field(app, "upgradeStrategy", "canary") != nil
}

// keepPaths adds anonymous volumes to an app.
func (p *Project) keepPaths(place string, app object, paths []string) {
	id := fmt.Sprint(app["id"])
	stored := p.existing.Apps[id]
	if len(paths) == 0 || isReleaseStep(app) || stored != nil && field(stored, "labels", marathon.ComposeLabel) == nil { // See keepFormer.
		return
	}
	// As in Marathon, an app keeps the number to which it was scaled until the file has another one.
	instances := document.Instances(app)
	if applied, found := p.existing.AppliedInstances[id]; found && applied == instances {
		instances = document.Instances(stored)
	} else if !found {
		instances = max(instances, document.Instances(stored))
	}
	if instances > 1 || addsInstances(app) {
		p.note(place, "%s loses the files in %s at each restart, because it can have several instances", id, strings.Join(paths, " and "))
		if stored != nil && len(anonymous.Paths(stored)) == 0 { // The label would restart it without a benefit.
			return
		}
	}
	for _, at := range anonymous.Add(app, paths) {
		p.note(place, "%s loses the files in %s at each restart, because the path contains a colon; use a named volume", id, at)
	}
}

// imageLookups is the maximum number of images that are looked up at the same time.
const imageLookups = 16

// keepImageVolumes adds the anonymous volumes of the images, which are given by ID. If those of an image are unknown, its app keeps
// the ones that it has.
func (p *Project) keepImageVolumes(ctx context.Context, cluster Cluster, images map[string]string) error {
	declared, failures := make([][]string, len(p.Apps)), make([]error, len(p.Apps))
	var lookups errgroup.Group
	lookups.SetLimit(imageLookups)
	requests := map[string]func() ([]string, error){}
	for i, one := range p.Apps {
		image := images[one.ID]
		if image == "" || p.awaitsBuild(one) || isReleaseStep(one.Fields) {
			continue
		}
		var hosts map[string]string
		if p.existing.Apps[one.ID] != nil {
			hosts, _ = cluster.Hosts(ctx, one.ID) // Without them, any agent is queried.
		}
		key := image
		if !strings.Contains(image, "@") { // Agents can have different images for a tag.
			key = fmt.Sprint(image, sortedKeys(hosts))
		}
		if requests[key] == nil {
			requests[key] = sync.OnceValues(func() ([]string, error) { return cluster.ImageVolumes(ctx, image, sortedKeys(hosts)) })
		}
		request := requests[key]
		lookups.Go(func() error {
			paths, err := request()
			declared[i], failures[i] = slices.Clone(paths), err
			return nil
		})
	}
	lookups.Wait()
	for i, one := range p.Apps {
		if failures[i] != nil {
			declared[i] = anonymous.Paths(p.existing.Apps[one.ID])
			p.note(one.place(), "%s may lose files at each restart if its image declares a VOLUME that the file doesn't list; failed to look up the image: %v", one.ID, failures[i])
		}
		p.keepPaths(one.place(), one.Fields, anonymous.Unmounted(one.Fields, declared[i]))
		if failures[i] != nil && p.existing.Apps[one.ID] == nil {
			if err := p.refuseWithoutKeptVolume(one, failures[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// refuseWithoutKeptVolume returns an error if a new app, whose image is unknown, would start without an anonymous volume that a
// deleted app with its ID has left.
func (p *Project) refuseWithoutKeptVolume(one App, failure error) error {
	for _, volume := range p.existing.Volumes {
		if len(volume.Apps) == 0 && anonymous.Lacks(one.ID, one.Fields, volume.ID) {
			return Refusal{fmt.Errorf("%s: %s would start without the volume %s; make its image available, or list the volume's folder in "+
				"the service's volumes. Failed to look up the image: %w", one.place(), one.ID, volume.ID, failure)}
		}
	}
	return nil
}
