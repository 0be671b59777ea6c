package operation

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// oneApp is a cluster with the app /shop/web, whose versions are its commands.
type oneApp struct {
	Cluster
	latest    *pb.App
	condition Condition
}

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func web(version string, instances int32) *pb.App {
	return &pb.App{Id: new("/shop/web"), Cmd: &version, Version: &version, Instances: &instances}
}

func (oneApp) Now() time.Time                    { return epoch }
func (c oneApp) Definition(string) *pb.App       { return c.latest }
func (oneApp) Version(_, version string) *pb.App { return web(version, 1) }
func (oneApp) Images(*pb.App) []string           { return nil }
func (c oneApp) Condition(string) Condition      { return c.condition }
func (oneApp) History(string) History            { return History{} }

func keyAt(offset time.Duration) string { return epoch.Add(offset).Format(values.TimeFormat) }

// awaiting returns a project whose revision waits for the version new, after the end of its operation.
func awaiting(state pb.Revision_State) Project {
	return Project{&pb.ProjectRecord{Group: "/shop", Revisions: []*pb.Revision{{
		Number: 1, Key: keyAt(-3 * time.Hour), State: state, ChangedJobs: []string{"report"},
		Apps: []*pb.RevisedApp{{Id: "/shop/web", Version: "new", Changed: true, FormerVersion: "old", Awaited: true}},
	}}}}
}

func TestOutcomeAfterFailure(t *testing.T) {
	for name, test := range map[string]struct {
		cluster    oneApp
		want       pb.Revision_State
		hasTrouble bool
	}{
		"recovered":       {oneApp{latest: web("new", 1)}, pb.Revision_COMMITTED, false},
		"scaled":          {oneApp{latest: web("new", 3)}, pb.Revision_COMMITTED, false},
		"retried":         {oneApp{latest: web("new", 1), condition: Deploying}, pb.Revision_FAILING, true},
		"stopped":         {oneApp{latest: web("new", 0)}, pb.Revision_FAILING, true},
		"rolled back":     {oneApp{latest: web("old", 1)}, pb.Revision_FAILED, false},
		"updated by hand": {oneApp{latest: web("other", 1)}, pb.Revision_FAILED, true},
		"deleted":         {oneApp{}, pb.Revision_FAILED, false},
	} {
		p := awaiting(pb.Revision_FAILING)
		Next(nil, p, test.cluster, nil)
		if got, problem := p.Last().State, p.Trouble(test.cluster); got != test.want || (problem != nil) != test.hasTrouble {
			t.Errorf("%s: got %v with the problem %v, want %v", name, got, problem, test.want)
		}
	}
}

// A revision inherits an app that has the definition of any uncommitted revision, so that its rollback reaches the committed one.
func TestInheritedApps(t *testing.T) {
	p := awaiting(pb.Revision_REPLACED)
	p.start(&pb.Revision{Number: 2, State: pb.Revision_FAILED, Apps: []*pb.RevisedApp{{Id: "/shop/web", Version: "aborted", Changed: true, FormerVersion: "old"}}})
	request := &pb.StartOperation{Revision: &pb.RevisionRequest{Group: "/shop", Key: keyAt(0), Apps: []string{"/shop/web"}}}
	for latest, want := range map[string]string{"aborted": "old", "new": "old", "old": "", "updated by hand": ""} {
		if next, refused := p.NewRevision(request, oneApp{latest: web(latest, 1)}); refused != nil || next.Apps[0].FormerVersion != want {
			t.Errorf("%s: got %v, %v, want the former version %q", latest, next, refused, want)
		}
	}
}

func TestRefusedStarts(t *testing.T) {
	for want, asked := range map[string]*pb.RevisionRequest{
		"invalid key":           {Key: "1"},
		"has started meanwhile": {Key: keyAt(-3 * time.Hour)},
		"has expired":           {Key: keyAt(-2 * time.Hour)},
		"is not in the group":   {Key: keyAt(0), Apps: []string{"/blog/web"}},
		"is still deploying":    {Key: keyAt(0)},
	} {
		asked.Group = "/shop"
		_, refused := awaiting(pb.Revision_PAUSED).NewRevision(&pb.StartOperation{Revision: asked}, oneApp{})
		if !strings.Contains(refused.GetMessage(), want) {
			t.Errorf("%v: got %v, want %q", asked, refused, want)
		}
	}
}

// In a history, + is a commit, - a failure, and a digit a rollback to that revision.
func TestFormerRevision(t *testing.T) {
	for history, want := range map[string]uint32{"+": 0, "+-+": 1, "++1": 0, "+++2": 1, "++1+": 3, "+++13": 1, "+++------------": 2} {
		p := Project{&pb.ProjectRecord{}}
		for i, sign := range history {
			r := &pb.Revision{Number: uint32(i + 1), State: pb.Revision_COMMITTED, Restores: uint32(max(sign-'0', 0))}
			if sign == '-' {
				r.State = pb.Revision_FAILED
			}
			p.start(r)
		}
		if got := p.former(oneApp{}).GetNumber(); got != want || len(p.Revisions) != min(len(history), kept+2) {
			t.Errorf("%s: got %d of %d revisions, want %d", history, got, len(p.Revisions), want)
		}
	}
}

// Revision N deploys the version N. Before the fourth one, the app may have got another version without a revision.
func TestFormerRevisionAfterRollbackOfApp(t *testing.T) {
	for found, want := range map[string]uint32{"3": 3, "2": 2, "1": 1, "updated by hand": 3} {
		p := Project{&pb.ProjectRecord{}}
		for i, former := range []string{"", "1", "2", found} {
			app := &pb.RevisedApp{Id: "/shop/web", Version: strconv.Itoa(i + 1), Changed: true, FormerVersion: former}
			p.start(&pb.Revision{Number: uint32(i + 1), State: pb.Revision_COMMITTED, Apps: []*pb.RevisedApp{app}})
		}
		if got := p.former(oneApp{latest: web("4", 1)}).GetNumber(); got != want {
			t.Errorf("after the version %s: got revision %d, want %d", found, got, want)
		}
	}
}
