package batch

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/journal"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
)

// The queue publishes the references of the jobs that wait or run. Thousands of jobs can have the same references, so it publishes only
// one definition for all of them.

// alikeJobs contains the IDs of the active jobs with the same references. published is the job whose definition represents them.
type alikeJobs struct {
	ids       ordered.Map[uint32, bool]
	published uint32
}

// referencesOf returns the references of a job, and a key that is equal for all jobs with the same references in the same group.
func referencesOf(j *job) (key string, definition *references.Definition) {
	definition = &references.Definition{Kind: "job", Id: fmt.Sprint("batch-", j.id()), Name: fmt.Sprint("batch job ", j.id())}
	switch image := j.spec().Image; {
	case strings.HasPrefix(image, "troupe.internal/"):
		definition.Images = []string{image}
	case image != "":
		definition.CachedImages = []string{image}
	case !j.submission.Confined: // A job with an image stays in its container.
		definition.HostAccess = "runs without an image"
	}
	for _, source := range slices.Sorted(maps.Values(j.spec().SecretEnv)) {
		definition.Secrets = append(definition.Secrets, strings.TrimPrefix(source, "/"))
	}
	return fmt.Sprintf("%q %q %q %q", j.spec().Group, definition.HostAccess, j.spec().Image, definition.Secrets), definition
}

// refer updates the references for a new or changed job.
func (q *queue) refer(j *job) {
	isActive := !j.state().Ended()
	if !q.config.PublishReferences || j.isReferred == isActive {
		return
	}
	j.isReferred = isActive
	key, definition := referencesOf(j)
	if definition.IsEmpty() {
		return
	}
	group, alike := path.Join("/", j.spec().Group), q.alike[key]
	switch {
	case alike == nil:
		alike = &alikeJobs{published: j.id()}
		q.alike[key] = alike
		q.Refer(key, group, definition)
		fallthrough
	case isActive:
		alike.ids.Set(j.id(), true)
		return
	}
	if alike.ids.Delete(j.id()); alike.ids.Len() == 0 {
		delete(q.alike, key)
		q.Refer(key, group)
	} else if alike.published == j.id() {
		for id := range alike.ids.All() { // The latest job usually ends last.
			alike.published = id
		}
		_, definition = referencesOf(q.jobs.Get(alike.published))
		q.Refer(key, group, definition)
	}
}

// restoreReferences publishes the references of all jobs after the stored state was loaded.
func (q *queue) restoreReferences(s *framework.Session) {
	if !q.config.PublishReferences {
		return
	}
	s.PublishReferences("/")
	for j := range q.jobs.Values() {
		q.refer(j)
	}
	q.Write(s)
}

// StoredReferences returns the references of the active jobs in a queue's sorted entries.
func StoredReferences(entries []*local.Entry) (all []*references.Stored, err error) {
	active := ordered.Map[string, *pb.Submission]{} // by the key of the progress
	for _, entry := range entries {
		submission, progress := &pb.Submission{}, &pb.Progress{}
		if id, isJob := strings.CutPrefix(entry.Key, jobPrefix); isJob && !strings.Contains(id, "/") {
			if journal.Read(entry, submission) != nil || submission.Job == nil {
				return nil, fmt.Errorf("the entry %q is not a batch job", entry.Key)
			}
			active.Set(progressKey(submission.Id), submission)
		} else if active.Has(entry.Key) && journal.Read(entry, progress) == nil && progress.Ended != 0 {
			active.Delete(entry.Key)
		}
	}
	seen := map[string]bool{}
	for submission := range active.Values() {
		if key, definition := referencesOf(&job{submission: submission}); !seen[key] && !definition.IsEmpty() {
			seen[key] = true
			all = append(all, &references.Stored{Group: path.Join("/", submission.Job.Group), Definition: definition})
		}
	}
	return all, nil
}

// requireMaster refuses a job whose references need the master's confirmation while the queue is disconnected. The job couldn't be
// stored until the next subscription, and all later requests would wait behind it.
func (q *queue) requireMaster(j *job) *pb.Refused {
	if !q.config.PublishReferences || q.connected {
		return nil
	}
	if key, definition := referencesOf(j); references.NeedConfirmation(q.References(key), []*references.Definition{definition}) {
		return refuse(statusUnavailable, "the master must confirm the image and the secrets of the job, but the batch queue is not connected to it; see `troupe trouble`")
	}
	return nil
}
