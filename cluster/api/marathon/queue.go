package marathon

import (
	"net/http"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	mesosresources "github.com/troupe-project/troupe/messages/resources"
)

// queue handles /v2/queue, which lists the instances that wait to be launched, with reasons.
func (g *Gateway) queue(w http.ResponseWriter, r *http.Request, path []string) {
	if len(path) > 1 && path[len(path)-1] == "delay" {
		if !g.Allowed(w, r, http.MethodDelete) {
			return
		}
		if _, ok := gateway.Ask[*pb.DelayReset](g.API, w, r, &pb.ResetDelay{AppId: *join(path[:len(path)-1])}); ok {
			w.WriteHeader(http.StatusNoContent)
		}
		return
	}
	if !g.Allowed(w, r, http.MethodGet) {
		return
	}
	offers := slices.Contains(r.URL.Query()["embed"], "lastUnusedOffers")
	found, ok := gateway.Ask[*pb.QueueFound](g.API, w, r, &pb.FindQueue{Offers: offers})
	if !ok {
		return
	}
	items := make([]object, len(found.Items))
	for i, item := range found.Items {
		items[i] = itemJSON(item)
		if offers {
			items[i]["lastUnusedOffers"] = unusedJSON(item.LastUnused)
		}
	}
	sendAs(w, r, http.StatusOK, "queue", object{"queue": items})
}

func itemJSON(item *pb.QueueItem) object {
	rejections := web.Convert(item.Rejections, func(r *pb.Rejection) object {
		return object{"reason": r.Reason, "declined": r.Declined, "processed": r.Processed}
	})
	offers := object{
		"processedOffersCount": item.ProcessedOffers, "unusedOffersCount": item.UnusedOffers,
		"rejectSummaryLastOffers": rejections, "rejectSummaryLaunchAttempt": rejections,
	}
	if item.LastUnusedOfferAt != "" {
		offers["lastUnusedOfferAt"] = item.LastUnusedOfferAt
	}
	if item.LastUsedOfferAt != "" {
		offers["lastUsedOfferAt"] = item.LastUsedOfferAt
	}
	shown := object{
		"count": item.Count, "since": item.Since, "role": item.App.GetRole(),
		// overdue means that the launch delay is over, and the app waits for offers.
		"delay":                  object{"timeLeftSeconds": int(item.SecondsLeft), "overdue": item.SecondsLeft == 0},
		"processedOffersSummary": offers,
	}
	if item.VolumeProblem != "" {
		shown["volumeProblem"] = item.VolumeProblem
	}
	if item.App.Pod != nil {
		shown["pod"] = podJSON(item.App)
	} else {
		shown["app"] = definitionJSON(item.App)
	}
	return shown
}

// unusedJSON returns unused offers, as requested with embed=lastUnusedOffers.
func unusedJSON(offers []*pb.UnusedOffer) []object {
	list := make([]object, len(offers))
	for i, unused := range offers {
		offer := unused.Offer
		offered, attributes := []object{}, []object{}
		for r := range mesosresources.New(offer.GetResources()...).All() {
			resource := valueJSON(r.Proto())
			resource["name"], resource["role"] = r.Name(), r.ReservationRole()
			offered = append(offered, resource)
		}
		for _, a := range offer.GetAttributes() {
			attribute := valueJSON(a)
			attribute["name"] = a.GetName()
			if a.Text != nil {
				attribute["text"] = a.GetText().GetValue()
			}
			attributes = append(attributes, attribute)
		}
		list[i] = object{
			"reason": []string{unused.Reason}, "timestamp": unused.Timestamp,
			"offer": object{
				"id": offer.GetId().GetValue(), "hostname": offer.GetHostname(), "agentId": offer.GetAgentId().GetValue(),
				"resources": offered, "attributes": attributes,
			},
		}
	}
	return list
}

// valueJSON returns the amount, ranges or set of a resource or attribute.
func valueJSON(of interface {
	GetScalar() *mesos.Value_Scalar
	GetRanges() *mesos.Value_Ranges
	GetSet() *mesos.Value_Set
}) object {
	switch {
	case of.GetScalar() != nil:
		return object{"scalar": of.GetScalar().GetValue()}
	case of.GetRanges() != nil:
		ranges := []object{}
		for _, r := range of.GetRanges().GetRange() {
			ranges = append(ranges, object{"begin": r.GetBegin(), "end": r.GetEnd()})
		}
		return object{"ranges": ranges}
	case of.GetSet() != nil:
		return object{"set": of.GetSet().GetItem()}
	}
	return object{}
}

// deployments handles /v2/deployments.
func (g *Gateway) deployments(w http.ResponseWriter, r *http.Request, path []string) {
	if len(path) == 2 && path[1] == "promote" {
		g.promote(w, r, path[0])
		return
	}
	if len(path) == 0 && flag(r, "aborted", false) {
		g.aborts(w, r)
		return
	}
	if len(path) == 0 {
		if found, ok := gateway.Find[*pb.DeploymentsFound](g.API, w, r, &pb.FindDeployments{}); ok {
			shown := objectsOf(found.Deployments, "affectedApps", "affectedPods", "currentActions")
			for i, deployment := range found.Deployments {
				shown[i]["steps"] = stepsJSON(deployment)
			}
			sendAs(w, r, http.StatusOK, "deployment", shown)
		}
		return
	}
	if !g.Allowed(w, r, http.MethodDelete) {
		return
	}
	id := strings.Join(path, "/")
	minimum, ok := minRunningTime(w, r)
	if !ok || !g.noteAffected(w, r, id) {
		return
	}
	force := flag(r, "force", false)
	changed, ok := gateway.Ask[*pb.AppsChanged](g.API, w, r, &pb.CancelDeployment{Id: id, Force: force, MinRunningTime: minimum})
	switch {
	case !ok:
	case force:
		w.WriteHeader(http.StatusAccepted)
	default:
		sendDeployment(w, http.StatusOK, changed)
	}
}

// noteAffected adds the apps and pods of a deployment to the audit trail. It returns false if it has sent an error.
func (g *Gateway) noteAffected(w http.ResponseWriter, r *http.Request, id string) bool {
	found, ok := gateway.Ask[*pb.DeploymentsFound](g.API, w, r, &pb.FindDeployments{})
	for _, d := range found.GetDeployments() {
		if d.GetId() == id {
			access.Note(r, slices.Concat(d.AffectedApps, d.AffectedPods)...)
		}
	}
	return ok
}

// stepsJSON returns the steps of a deployment.
func stepsJSON(d *pb.Deployment) []object {
	return web.Convert(d.GetSteps(), func(step *pb.Step) object { return object{"actions": objectsOf(step.GetActions())} })
}
