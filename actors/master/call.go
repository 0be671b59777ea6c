package master

import (
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/demands"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	allocatorv1 "github.com/troupe-project/troupe/messages/mesos/v1/allocator"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/wire"
)

// HTTP statuses, which are also used for calls that don't come from HTTP clients.
const (
	statusOK                  = 200
	statusAccepted            = 202
	statusBadRequest          = 400
	statusForbidden           = 403
	statusNotFound            = 404
	statusConflict            = 409
	statusInternalServerError = 500
	statusNotImplemented      = 501
	statusServiceUnavailable  = 503
)

// answer is the response to a call: an HTTP status and, if it was rejected, the reason.
type answer struct {
	status  uint32
	message string
}

var (
	accepted = answer{status: statusAccepted}
	ok       = answer{status: statusOK}
	// answeredLater is returned for calls whose response was sent, or is sent after a write to the registry.
	answeredLater = answer{}
	notRecovered  = refused(statusServiceUnavailable, "Master has not finished recovery")
)

// responseTo returns the response to a framework's current call. Frameworks that are actors only receive rejections.
func responseTo(ctx actors.Context, f *framework, a answer) *response {
	if f.streamID == "" {
		return &response{}
	}
	return &response{ctx.Sender(), a}
}

func refused(status uint32, message string) answer { return answer{status, message} }

// caller is the source of a call.
type caller struct {
	// Receiver of events: the stream's actor, or the framework itself.
	pid actors.PID
	// principal is the authenticated principal; empty without authentication.
	principal string
	rights    rights.Set
	// returns means that the subscriber doesn't replace another one with the same ID.
	returns bool
	// Only for HTTP frameworks.
	http     bool
	streamID string
}

// handleSchedulerCall handles a call from the HTTP gateway, or of an authenticated framework that is an actor.
func (m *Master) handleSchedulerCall(ctx actors.Context, msg *local.HandleSchedulerCall) {
	if ctx.Sender() == ctx.Self() {
		m.resumeCall(ctx, msg)
		return
	}
	stream, err := actors.ParsePID(msg.GetStreamPid())
	if err != nil {
		ctx.Reply(&local.CallAnswered{Status: statusBadRequest, Message: err.Error()})
		return
	}
	from := caller{principal: msg.GetPrincipal(), rights: msg.GetRights()}
	if msg.GetFromActor() {
		from.pid, from.returns = ctx.Sender(), msg.GetReturns()
	} else {
		from.pid, from.http, from.streamID = stream, true, msg.GetStreamId()
	}
	kind := msg.GetCall().GetType()
	var a answer
	switch {
	case kind == schedulerv1.Call_SUBSCRIBE && from.pid.IsZero():
		a = refused(statusInternalServerError, "SUBSCRIBE without a stream")
	case msg.GetDecline() != nil:
		kind, a = schedulerv1.Call_DECLINE, m.declineOffers(ctx, from, msg.GetDecline())
	case msg.GetReport() != nil:
		if a = m.reportTroubles(ctx, from, msg.GetReport()); !from.http {
			return // Frameworks don't need a response to a report.
		}
	default:
		a = m.call(ctx, from, msg.GetCall())
	}
	from.answer(ctx, kind, a)
}

// schedulerCall handles a call of a framework that is an actor.
func (m *Master) schedulerCall(ctx actors.Context, call *schedulerv1.Call, returns bool) {
	from := caller{pid: ctx.Sender(), returns: returns}
	from.answer(ctx, call.GetType(), m.call(ctx, from, call))
}

// answer sends the response to a call. Frameworks that are actors only receive rejections.
func (from *caller) answer(ctx actors.Context, call schedulerv1.Call_Type, a answer) {
	switch {
	case a == answeredLater:
	case from.http:
		ctx.Reply(&local.CallAnswered{Status: a.status, Message: a.message})
	case a.status >= statusBadRequest:
		ctx.Reply(&wire.SchedulerCallRefused{Type: &call, Status: &a.status, Message: proto.String(a.message)})
	}
}

// declineOffers handles a DECLINE in its compact form.
func (m *Master) declineOffers(ctx actors.Context, from caller, decline *local.DeclineOffers) answer {
	if !m.recovered {
		return notRecovered
	}
	f := m.frameworks.Get(decline.GetFrameworkId().GetValue())
	a := authenticate(f, from)
	if a == accepted {
		f.activity.count(calling, int32(schedulerv1.Call_DECLINE))
		m.decline(ctx, f, decline)
	}
	return a
}

// call authenticates and executes a call. The response to a SUBSCRIBE is sent before its first event.
func (m *Master) call(ctx actors.Context, from caller, call *schedulerv1.Call) answer {
	if !m.recovered {
		return notRecovered
	}
	if err := calls.ValidateScheduler(call, from.principal); err != nil {
		return refused(statusBadRequest, "Failed to validate scheduler::Call: "+err.Error())
	}
	if call.GetType() == schedulerv1.Call_SUBSCRIBE {
		from.answer(ctx, call.GetType(), ok)
		m.subscribe(ctx, from, call.GetSubscribe())
		return answeredLater
	}
	if call.GetType() == schedulerv1.Call_MESSAGE && takeObservation(ctx, call.GetMessage().GetData()) {
		return accepted // The end of a recording follows the framework's TEARDOWN.
	}
	f := m.frameworks.Get(call.GetFrameworkId().GetValue())
	if a := authenticate(f, from); a != accepted {
		return a
	}
	f.activity.count(calling, int32(call.GetType()))
	if m.deferCall(ctx, f, call, from.rights) {
		return accepted
	}
	return m.handle(ctx, f, call, from.rights)
}

// authenticate checks that the call comes from the connection of the framework's subscription.
func authenticate(f *framework, from caller) answer {
	switch {
	case f == nil:
		return refused(statusBadRequest, "Framework cannot be found")
	case from.principal != "" && from.principal != f.info.GetPrincipal():
		return refused(statusBadRequest, "Authenticated principal '"+from.principal+"' does not match principal '"+
			f.info.GetPrincipal()+"' set in `FrameworkInfo`")
	case !f.isConfined() && !from.rights.MayAny(rights.RegisterFramework): // Its principal has got a grant since the subscription.
		return refused(statusForbidden, "Not authorized: the principal may only run confined frameworks")
	case !f.connected():
		return refused(statusForbidden, "Framework is not subscribed")
	case from.http && f.streamID == "":
		return refused(statusForbidden, "Framework is not connected via HTTP")
	case !from.http && from.pid != f.pid:
		return refused(statusForbidden, "Framework is subscribed from another address")
	case from.http && from.streamID == "":
		return refused(statusBadRequest, "All non-subscribe calls should include the 'Mesos-Stream-Id' header")
	case from.http && from.streamID != f.streamID:
		return refused(statusBadRequest, "The stream ID '"+from.streamID+"' included in this request didn't match "+
			"the stream ID currently associated with framework ID "+f.id)
	}
	return accepted
}

// handle executes a call of a subscribed framework. As in Mesos, calls that turn out to be impossible are logged and
// dropped. A successful response only means that the call is valid.
func (m *Master) handle(ctx actors.Context, f *framework, call *schedulerv1.Call, who rights.Set) answer {
	switch call.GetType() {
	case schedulerv1.Call_TEARDOWN:
		return m.teardown(ctx, f)
	case schedulerv1.Call_ACCEPT:
		m.accept(ctx, f, call.GetAccept(), who)
	case schedulerv1.Call_DECLINE:
		m.declineEach(ctx, f, call)
	case schedulerv1.Call_REVIVE:
		m.revive(ctx, f, call.GetRevive())
	case schedulerv1.Call_SUPPRESS:
		m.suppress(ctx, f, call.GetSuppress())
	case schedulerv1.Call_KILL:
		m.kill(ctx, f, call.GetKill())
	case schedulerv1.Call_SHUTDOWN:
		m.shutdownExecutor(ctx, f, call.GetShutdown())
	case schedulerv1.Call_ACKNOWLEDGE:
		m.acknowledge(ctx, f, call.GetAcknowledge())
	case schedulerv1.Call_ACKNOWLEDGE_OPERATION_STATUS:
		m.acknowledgeOperation(ctx, f, call.GetAcknowledgeOperationStatus())
	case schedulerv1.Call_RECONCILE:
		m.reconcile(ctx, f, call.GetReconcile())
	case schedulerv1.Call_RECONCILE_OPERATIONS:
		m.reconcileOperations(ctx, f, call.GetReconcileOperations())
	case schedulerv1.Call_MESSAGE:
		m.frameworkMessage(ctx, f, call.GetMessage())
	case schedulerv1.Call_REQUEST:
		ctx.Count("master/messages_resource_request", 1)
		if list, found := demands.Decode(call.GetRequest().GetRequests()); found {
			return m.setDemands(ctx, f, list)
		}
		return m.checkRequest(f, call.GetRequest().GetRequests())
	case schedulerv1.Call_UPDATE_FRAMEWORK:
		info, err := m.admitFramework(call.GetUpdateFramework().GetFrameworkInfo(), who)
		if err != nil {
			return refused(statusForbidden, err.Error())
		}
		if secrets.IsConfined(info.Labels) && info.Principal == nil { // The master has added it to the subscription, too.
			info.Principal = f.info.Principal
		}
		return m.updateFramework(ctx, f, info, call.GetUpdateFramework())
	case schedulerv1.Call_ACCEPT_INVERSE_OFFERS:
		c := call.GetAcceptInverseOffers()
		m.answerInverseOffers(ctx, f, c.GetInverseOfferIds(), allocatorv1.InverseOfferStatus_ACCEPT, c.GetFilters())
	case schedulerv1.Call_DECLINE_INVERSE_OFFERS:
		c := call.GetDeclineInverseOffers()
		m.answerInverseOffers(ctx, f, c.GetInverseOfferIds(), allocatorv1.InverseOfferStatus_DECLINE, c.GetFilters())
	default:
		return refused(statusNotImplemented, "")
	}
	return accepted
}
