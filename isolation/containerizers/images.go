package containerizers

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/trouble"
)

// A confined container of the previous agent may use an image that this one wouldn't provide, after an upgrade or a change
// of flags. The agent reports this while the container still runs, instead of failing at its next launch.

// imageEngine is the built-in store or the Docker engine.
type imageEngine interface {
	InheritImage(*local.LaunchContainer) error
	CheckImage(context.Context, *local.LaunchContainer) (decided bool, err error)
	ImageDigest(*mesos.ContainerID) string
	LookUpDigest(context.Context, *local.LaunchContainer) (string, error)
}

// imageAudit contains the recovered confined containers whose images haven't been admitted.
type imageAudit struct {
	mu      sync.Mutex
	entries []*auditedImage
}

type auditedImage struct {
	order  *local.LaunchContainer
	engine imageEngine
	// Guarded by imageAudit.mu:
	next     time.Time // of the next check
	problem  error
	admitted bool
}

// auditInterval is the time between two checks of an image that the registry has refused, or not answered for.
const auditInterval = time.Minute

// noteRecovered adds the confined ones of the recovered containers to the audit.
func (s *Composing) noteRecovered(recovered []*local.RecoveredContainer) {
	s.audit.mu.Lock()
	defer s.audit.mu.Unlock()
	for _, one := range recovered {
		entry := &auditedImage{}
		entry.order, entry.engine = s.engineOf(one.GetContainerId())
		s.watchImage(one.GetContainerId(), time.Now())
		if !secrets.IsConfined(entry.order.GetLabels()) || imageOf(entry.order) == "" {
			continue
		}
		if err := entry.engine.InheritImage(entry.order); err != nil {
			s.Log().Warn().Err(err).Str("image", imageOf(entry.order)).Msg("failed to record the access to an image; its next launch needs the registry")
		}
		s.audit.entries = append(s.audit.entries, entry)
	}
}

func imageOf(order *local.LaunchContainer) string { return order.GetContainer().GetDocker().GetImage() }

// pendingImages returns the entries that are not admitted, and whose containers still run.
func (s *Composing) pendingImages() []*auditedImage {
	s.audit.mu.Lock()
	defer s.audit.mu.Unlock()
	s.audit.entries = slices.DeleteFunc(s.audit.entries, func(entry *auditedImage) bool { return entry.admitted || !s.Exists(entry.order.GetContainerId()) })
	return slices.Clone(s.audit.entries)
}

// AuditImages checks the images of containers that are due. It can take as long as the registries do. Calls must not
// overlap.
func (s *Composing) AuditImages(ctx context.Context) {
	defer s.checkDigests(ctx)
	for _, entry := range s.pendingImages() {
		if time.Now().Before(entry.next) {
			continue
		}
		order, err := s.withCurrentLogin(ctx, entry.order)
		if err != nil {
			continue // The masters provide secrets after the agent has registered.
		}
		decided, err := entry.engine.CheckImage(ctx, order)
		s.audit.mu.Lock()
		if entry.next = time.Now().Add(auditInterval); decided {
			entry.problem, entry.admitted = err, err == nil
		}
		s.audit.mu.Unlock()
	}
}

// ImageTroubles returns the results of AuditImages, once for each app or job.
func (s *Composing) ImageTroubles() (found []*trouble.Trouble) {
	entries := s.pendingImages()
	s.audit.mu.Lock()
	defer s.audit.mu.Unlock()
	for _, entry := range entries {
		object, next := definitionOf(entry.order.GetTaskId())
		if entry.problem == nil || slices.ContainsFunc(found, func(t *trouble.Trouble) bool { return t.Affected[0] == object }) {
			continue
		}
		found = append(found, &trouble.Trouble{
			Kind: trouble.KindDefinitionOutdated, Severity: trouble.Severity_CRITICAL,
			Step: next, Affected: []string{object}, AffectedCount: 1,
			Text: fmt.Sprintf("%s is running, but would no longer start: image '%s': %v", object, imageOf(entry.order), entry.problem),
		})
	}
	return append(found, s.unavailableImages()...)
}

// definitionOf returns the app or job of a task, and the step that shows it.
func definitionOf(task *mesos.TaskID) (object string, next *reason.Step) {
	id := task.GetValue()
	if parts := strings.Split(id, ":"); len(parts) > 3 && parts[0] == "ct" {
		return "job " + parts[3], reason.Do(reason.ShowJob, parts[3])
	}
	if app := appid.OfInstance(id); app != "" {
		return "app " + app, reason.Do(reason.ShowApp, app)
	}
	return "task " + id, reason.Do(reason.Explain, id)
}
