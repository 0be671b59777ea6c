package marathon

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/storage"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
)

// This file handles the requests of /v2/runs.

// maxOneOffs limits the unfinished one-off commands of one app.
const maxOneOffs = 100

func (m *Marathon) startRun(s *framework.Session, msg *pb.StartRun) {
	a, member := m.runTarget(appid.Absolute(msg.AppId))
	definition, refused := m.oneOffDefinition(a, member, msg)
	if refused != nil {
		s.Reply(refused)
		return
	}
	m.answerWithRun(s, m.addRun(s, definition, member, &pb.Run{TimeoutSeconds: msg.TimeoutSeconds, Detached: msg.Detached}))
}

// oneOffDefinition returns the definition for a one-off command, or the reason why it can't run.
func (m *Marathon) oneOffDefinition(a *app, member *int32, msg *pb.StartRun) (*pb.App, *pb.Refused) {
	id := appid.Absolute(msg.AppId)
	if a.definition() == nil || definition.IsPod(a.definition()) {
		return nil, refusal.NoSuchApp(id, false)
	}
	source := a.servingVersion()
	if member != nil {
		source = a.set.queues[*member].version
	}
	switch {
	case a.current() == nil:
		return nil, refusal.Conflict("App '%s' has no released version yet; wait for its deployment", id)
	case source.GetVersion() != a.current().GetVersion() && !m.mayLaunch(a, a.at(source.GetVersion())):
		return nil, refusal.Conflict("The running version of %s gets no new tasks, because an unfinished update restricts the app, or changes its ports or volumes; "+
			"complete the update or roll it back, or run the command in an instance with `troupe exec %[1]s`", id)
	case !source.GetConfined() && m.rights().Level("/") < rights.Admin:
		return nil, refusal.Forbidden("Not authorized: %s is not confined, so only an admin of / can run commands with its settings", id)
	case m.oneOffsOf(a.id()) >= maxOneOffs:
		return nil, refusal.Conflict("App '%s' already has %d unfinished one-off commands, which is the limit; /v2/runs lists them", id, maxOneOffs)
	case member != nil && a.servingMember(*member) != "":
		return nil, refusal.Conflict("The command can't start: %s", a.servingMember(*member))
	}
	def := definition.ForCommand(source, msg.Cmd, msg.Args)
	if msg.Tty {
		def.Tty = new(true)
	}
	if def.Env == nil && len(msg.Env) > 0 {
		def.Env = map[string]*structpb.Value{}
	}
	for name, value := range msg.Env { // any order: the result is a map
		def.Env[name] = structpb.NewStringValue(value)
	}
	p := &refusal.Problems{}
	if m.isLimited() { // The definition of the app can be over the limit by itself.
		if err := confine.CheckSize(confine.Size(&pb.StartRun{Cmd: msg.Cmd, Args: msg.Args, Env: msg.Env})); err != nil {
			return nil, refusal.Invalid("%v", err)
		}
		if refused := m.checkAddition(appid.Parent(id), usageOfRun(def)); refused != nil {
			return nil, refused
		}
	}
	definition.ValidateRunCommand(p, "", values.TextOf(msg.Cmd), msg.Args)
	if storage.CheckSecondCopy(p, a.current(), def, msg); p.Refusal() == nil && member == nil {
		storage.CheckSecondCopy(p, source, def, msg) // During an update, both versions can run.
	}
	definition.ValidateEnvironment(p, def)
	if !(msg.TimeoutSeconds >= 0) {
		p.Add("/timeoutSeconds", "expected 0 or more, not %v", msg.TimeoutSeconds)
	}
	if refused := p.Refusal(); refused != nil {
		return nil, refused
	}
	m.volumeView().ProtectDatabase(source, def)
	return def, m.requireTroupe("one-off commands of apps")
}

func (m *Marathon) oneOffsOf(id string) (n int) {
	for r := range m.runs.Values() {
		if r.record.Run.AppId == id && !r.isRelease() && !r.isOver() {
			n++
		}
	}
	return n
}

func (m *Marathon) findRuns(s *framework.Session, msg *pb.FindRuns) {
	if msg.Id != "" {
		m.answerWithRun(s, m.runs.Get(msg.Id))
		return
	}
	found := &pb.RunsFound{}
	for _, r := range m.sortedRuns() {
		if id := r.record.Run.AppId; (msg.AppId == "" || id == appid.Absolute(msg.AppId)) && m.sees(id) {
			found.Runs = append(found.Runs, m.shownRun(r))
		}
	}
	s.Reply(found)
}

func (m *Marathon) renewRun(s *framework.Session, msg *pb.RenewRun) {
	r := m.runs.Get(msg.Id)
	r.renew(s)
	m.answerWithRun(s, r)
}

func (m *Marathon) deleteRun(s *framework.Session, msg *pb.DeleteRun) {
	r := m.runs.Get(msg.Id)
	if m.canForget(r) {
		m.forgetRun(r)
	}
	m.stopRun(s, r, "it was killed on request")
	if msg.Force {
		m.giveUpRun(s, r)
	}
	m.answerWithRun(s, r)
}

func (m *Marathon) answerWithRun(s *framework.Session, r *run) {
	m.journal.Answer(s, &pb.RunsFound{Runs: []*pb.Run{m.shownRun(r)}})
}

// shownRun returns a run as clients see it.
func (m *Marathon) shownRun(r *run) *pb.Run {
	shown := proto.CloneOf(r.record.Run)
	if shown.State == runWaiting {
		shown.Message = m.waitReason(r)
	}
	return shown
}
