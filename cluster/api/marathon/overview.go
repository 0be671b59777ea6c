package marathon

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
	"github.com/troupe-project/troupe/messages/rights"
)

// stateAborted is a state only in the overview: the release or a canary of the app's last update has failed.
const stateAborted = "update failed"

const (
	// recentDeployments is the number of deployments in the overview.
	recentDeployments = 10
	// maxLookups limits the apps whose versions or abort one request for the overview reads.
	maxLookups = 20
)

// appSummary is an app or pod in the overview.
type appSummary struct {
	ID        string `json:"id"`
	Pod       bool   `json:"pod,omitempty"`
	State     string `json:"state"`
	Running   int32  `json:"running"`
	Instances int32  `json:"instances"`

	status *pb.AppStatus
}

// failsWith reports whether an app doesn't work because an instance with this version has failed.
func (a *appSummary) failsWith(version string) bool {
	isBroken := a.State == appstate.Down || a.State == appstate.Failing
	return isBroken && a.status.LastFailure.GetVersion() == version && appstate.HasFailed(a.status)
}

// deploymentSummary describes the change of all apps that have a version.
type deploymentSummary struct {
	Version string   `json:"version"`
	Apps    []string `json:"apps"`
	Author  string   `json:"author,omitempty"`
	// Scaled means that only numbers of instances have changed.
	Scaled bool   `json:"scaled,omitempty"`
	Result string `json:"result"`
}

// results lists the results of deployments, from the best to the worst. A deployment has the worst result among its apps.
var results = []string{"succeeded", appstate.Deploying, appstate.Failing, "failed"}

// overview handles /v2/overview, which Marathon doesn't have. It returns the states of all apps and pods without their
// definitions, and the last deployments, newest first.
func (g *Gateway) overview(w http.ResponseWriter, r *http.Request, _ []string) {
	apps, byID := []*appSummary{}, map[string]*appSummary{}
	for _, pods := range []bool{false, true} {
		found, ok := gateway.Ask[*pb.AppsFound](g.API, w, r, &pb.FindApps{Pods: pods, WithoutTasks: true, WithState: true})
		if !ok {
			return
		}
		for _, status := range found.Apps {
			one := &appSummary{status.App.GetId(), pods, status.State, status.Running, status.App.GetInstances(), status}
			apps, byID[one.ID] = append(apps, one), one
		}
	}
	found, ok := gateway.Ask[*pb.DeploymentsFound](g.API, w, r, &pb.FindDeployments{Aborted: true})
	if !ok {
		return
	}
	all := deploymentsByVersion{}
	for _, abort := range found.Aborts[max(0, len(found.Aborts)-maxLookups):] {
		switch app := byID[abort.GetAppId()]; {
		case abort.GetAppId() == "": // It was canceled.
		case access.Rights(r).Level(appid.Parent(abort.GetAppId())) < rights.Viewer:
		case app == nil: // A new app is removed with its versions.
			all.add(abort.GetTimestamp(), abort.GetAppId(), "failed", false)
		case app.State != appstate.Down && g.isAborted(r, app):
			app.State = stateAborted
		}
	}
	g.addVersions(r, all, apps)
	web.Value(w, http.StatusOK, object{"apps": apps, "deployments": all.newest()})
}

// lookUp asks the scheduler about an app that the caller may view. It returns nil if the app was deleted in the meantime.
func lookUp[Answer proto.Message](g *Gateway, r *http.Request, call proto.Message) Answer {
	received, _ := gateway.AskStarted(r.Context(), g.Messenger, g.Scheduler, call, func(proto.Message) bool { return false })
	answer, _ := received.(Answer)
	return answer
}

// isAborted reports whether an app is unchanged since its abort. The list of aborts doesn't show this, because it keeps an abort until all
// apps of the deployment have changed.
func (g *Gateway) isAborted(r *http.Request, app *appSummary) bool {
	found := lookUp[*pb.AppsFound](g, r, &pb.FindApps{Id: app.ID, Pods: app.Pod}).GetApps()
	return len(found) > 0 && found[0].Rollout.GetAbort().GetAppId() == app.ID
}

// addVersions adds the deployments of the most recently changed apps from their histories. For the other apps, it adds only the latest
// version, if that belongs to one of these deployments.
func (g *Gateway) addVersions(r *http.Request, all deploymentsByVersion, apps []*appSummary) {
	newestFirst := func(a, b *appSummary) int { return cmp.Compare(b.status.App.GetVersion(), a.status.App.GetVersion()) }
	for i, app := range slices.SortedStableFunc(slices.Values(apps), newestFirst) {
		latest := app.status.App
		history := &pb.VersionsFound{Versions: []*pb.App{latest}}
		if i < maxLookups {
			history = lookUp[*pb.VersionsFound](g, r, &pb.FindVersions{Id: app.ID, Pod: app.Pod})
		} else if all[latest.GetVersion()] == nil {
			break // Only the other apps of a large deployment are still needed.
		}
		for age, definition := range history.GetVersions() {
			version, info, result := definition.GetVersion(), definition.GetVersionInfo(), "succeeded"
			resized := age+1 < len(history.Versions) && history.Versions[age+1].GetInstances() != definition.GetInstances()
			onlyResized := resized && history.Versions[age+1].GetVersionInfo().GetLastConfigChangeAt() == info.GetLastConfigChangeAt()
			switch isLatest, deploying := version == latest.GetVersion(), len(app.status.Deployments) > 0; {
			case info.GetLastScalingAt() != version && info.GetLastConfigChangeAt() != version && !onlyResized:
				continue // An abort has restored an earlier definition, which is not a deployment.
			case slices.Contains(history.Failed, version), isLatest && app.State == stateAborted:
				result = "failed"
			case version > latest.GetVersion(): // The version was created after the app's state was read.
				continue
			case isLatest && app.failsWith(version):
				result = appstate.Failing
			case isLatest && deploying:
				result = appstate.Deploying
			}
			one := all.add(version, app.ID, result, resized && info.GetLastConfigChangeAt() != version)
			one.Author = cmp.Or(one.Author, history.Authors[version])
		}
	}
}

// deploymentsByVersion collects deployments. Versions are times, and all apps of a deployment get the same one.
type deploymentsByVersion map[string]*deploymentSummary

func (all deploymentsByVersion) add(version, app, result string, scaled bool) *deploymentSummary {
	one := all[version]
	if one == nil {
		one = &deploymentSummary{Version: version, Scaled: true}
		all[version] = one
	}
	one.Apps, one.Scaled = append(one.Apps, app), one.Scaled && scaled
	one.Result = results[max(slices.Index(results, one.Result), slices.Index(results, result))]
	return one
}

func (all deploymentsByVersion) newest() []*deploymentSummary {
	list := slices.AppendSeq([]*deploymentSummary{}, maps.Values(all))
	slices.SortFunc(list, func(a, b *deploymentSummary) int { return cmp.Compare(b.Version, a.Version) })
	return list[:min(len(list), recentDeployments)]
}
