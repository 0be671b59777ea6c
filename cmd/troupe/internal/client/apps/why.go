package apps

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/outputfiles"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/text"
)

// Marathons finds the Marathon instances of a cluster.
type Marathons struct{ service cli.Service }

// DefineMarathons defines the flag of a command that queries a cluster, and Marathon only if the cluster lacks the
// information.
func DefineMarathons(set *flags.Set) Marathons {
	return Marathons{MarathonService.DefineAddress(set)}
}

// In returns the Marathon instances of a cluster, unless the user has named another one.
func (m Marathons) In(cluster *cli.Cluster) Marathons {
	m.service.Cluster = cluster
	return m
}

// Client returns a client of the leading instance.
func (m Marathons) Client() marathonapi.Client { return marathonapi.Of(m.service) }

// places returns the Marathon instances to query. Addresses that frameworks report get no credentials.
func (m Marathons) places(ctx context.Context, leader cli.Endpoint) ([]Marathon, error) {
	if named := m.service.Configured(); named.Address != "" {
		return []Marathon{ClientOf(named)}, nil
	}
	found, err := leader.ServiceURLs(ctx, "marathon")
	if err != nil {
		return nil, err
	}
	var places []Marathon
	for _, address := range found {
		place := MarathonAt(address)
		place.Client = http.DefaultClient // The host's credential would replace the one that the user has chosen.
		places = append(places, place)
	}
	if len(places) == 0 {
		return nil, errors.New("no Marathon among the frameworks; `troupe trouble` shows whether it is disconnected, or set --marathon to its address")
	}
	return places, nil
}

// isUntrusted reports whether a request has failed only because it didn't use the cluster's authority.
func isUntrusted(err error) bool {
	_, is := errors.AsType[*tls.CertificateVerificationError](err)
	return is
}

// Explain returns what an app is waiting for, in the format of the masters' explanations. The error is the reason why
// there is no explanation.
func (m Marathons) Explain(ctx context.Context, leader cli.Endpoint, id string) (*explain.Explanation, error) {
	places, err := m.places(ctx, leader)
	if err != nil {
		return nil, err
	}
	var without []string
	for _, place := range places {
		ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
		explanation, err := explainApp(ctx, place.API, leader, id)
		if err != nil && !cli.IsNotFound(err) && m.service.Configured().Address == "" {
			// Marathon may require a credential. The master forwards requests with the identity of its user.
			through := ClientOf(m.service)
			through.Credential = cli.CredentialFlag{} // It is only for an address that the user has named.
			if forwarded, other := explainApp(ctx, through.API, leader, id); other == nil || cli.IsNotFound(other) || isUntrusted(err) {
				explanation, err = forwarded, other
			}
		}
		cancel()
		if err == nil {
			return explanation, nil
		}
		if IsUnrouted(err) {
			return nil, err
		}
		without = append(without, place.Name()+" reports: "+err.Error())
	}
	return nil, errors.New(strings.Join(without, "; "))
}

func explainApp(ctx context.Context, client marathonapi.Client, leader cli.Endpoint, id string) (*explain.Explanation, error) {
	app, err := AppOrDomain(ctx, client, id)
	if IsUnrouted(err) {
		return nil, err
	} else if err != nil {
		if e, found := explainMember(ctx, client, id, err); found {
			return e, nil
		}
		return explainNotCreated(ctx, client, id, err)
	}
	queue, err := client.Queue(ctx)
	if err != nil {
		return nil, err
	}
	e := &explain.Explanation{About: "app", ID: app.ID, Name: app.ID, Summary: fmt.Sprintf("%d of %d instances are running.", app.TasksRunning, app.Instances), Reasons: []*explain.Reason{}}
	if app.Volumes, err = NamedVolumes(ctx, client, app.App); err != nil {
		return nil, err
	}
	if problem, advice := EmptiedFolders(ctx, app.App, leader); problem != "" {
		defer e.Because("image_volume", problem, advice)
	}
	defer explainVolumes(e, app.Volumes)
	defer func() { e.Summary += app.route }()
	defer explainDomains(ctx, e, app.Domains)
	if problem := unservedPorts(app.App); problem != "" {
		defer e.Because("port_unserved", problem, unservedAdvice)
	}
	app.explainUnreachable(e)
	unreachable := len(e.Reasons)
	for _, problem := range app.UnusedVolumes {
		explainVolume(e, problem)
	}
	if app.IsInterrupted() {
		defer e.Because("interrupted", InterruptedUpdate, ResumeAdvice(app.ID))
	}
	defer explainScaling(e, app.Scaling)
	defer app.explainRollout(e)
	for _, item := range queue {
		if item.App.ID == app.ID || item.Pod.ID == app.ID {
			e.Summary = fmt.Sprintf("%d of %d instances are running, and %d %s to be launched.", app.TasksRunning, app.Instances, item.Count, map[bool]string{true: "waits", false: "wait"}[item.Count == 1])
			app.explainQueued(e, item)
			names := hostnames.Read(ctx, leader)
			preflight.ExplainShortage(ctx, leader, e, demandOf(app.Spec), func(host string) bool { return app.mayRunOn(host, names.Others(host)) })
			if item.Delay.Overdue && item.VolumeProblem == "" {
				explainBlockedUpdate(ctx, client, leader, app.App, e)
			}
			return e, nil
		}
	}
	switch {
	case app.Instances == 0 && app.IsComputed():
	case app.Instances == 0 && len(app.UnusedVolumes) > 0:
		e.Because("suspended", "it is scaled to 0 instances", "Decide which volume it should use before you start it.")
	case app.IsReleaseStep():
		e.Because("suspended", "it is a release step, which runs before changes of the apps that depend on it", "Show its output: troupe app logs "+app.ID)
	case app.Instances == 0:
		e.Because("suspended", "it is scaled to 0 instances", "troupe app scale "+app.ID+" 1")
	case app.Rollout.Abandoned > 0:
		e.Because("not_restarted", "its restart policy doesn't replace failed instances", "To run it again: troupe app start "+app.ID)
		app.explainFailure(e)
		return e, nil
	case app.TasksFinished >= app.Instances && len(app.Domains) == 0:
		e.Because("finished", "it has exited with status 0", "To run it again: troupe app start "+app.ID)
	case app.TasksFinished > 0 && app.TasksRunning+app.TasksFinished >= app.Instances:
		app.explainFinished(e)
	case lacksNetwork(ctx, client, app.App):
		e.Because("starting", "it waits for "+app.NetworkOwner()+", whose network it uses", "Start that app, or explain it: troupe why "+app.NetworkOwner())
	case app.TasksRunning+unreachable < app.Instances:
		e.Because("starting", "the other instances are starting", "List them: troupe app show "+app.ID+". Then explain one: troupe why TASK")
	case app.FailedCheck() != "":
		app.explainCheck(e)
	case app.Rollout.Refusal() != "":
		e.Because("port_closed", app.Rollout.Refusal(), "Check that the app listens on this port, on all addresses. In a Compose file, `expose` sets the port. "+
			"Show its output: troupe app logs "+app.ID)
	case len(app.Deployments) > 0 && !app.Rollout.IsAtGate() && !app.IsHalted() && len(app.Rollout.Pulls) == 0:
		e.Because("deploying", "a deployment is in progress", "It ends when all instances are healthy.")
	default:
		app.explainEarlierCheck(e)
	}
	if failed, err := time.Parse(time.RFC3339, app.LastTaskFailure.Timestamp); err == nil && time.Since(failed) < recently {
		app.explainFailure(e)
	}
	return e, nil
}

// mayRunOn reports whether an app's named volumes and its constraints on host names allow a host.
func (a ShownApp) mayRunOn(host string, otherNames []string) bool {
	for _, c := range a.Constraints {
		if len(c) != 3 || strings.TrimPrefix(c[0], "@") != "hostname" {
			continue
		}
		matches := slices.ContainsFunc(append([]string{host}, otherNames...), func(name string) bool {
			matches, _ := regexp.MatchString("^(?:"+c[2]+")$", name) // Marathon has validated those of LIKE and UNLIKE.
			return matches
		})
		switch operator := strings.ToUpper(c[1]); {
		case operator == "LIKE" && !matches, operator == "UNLIKE" && matches, (operator == "IS" || operator == "CLUSTER") && c[2] != "" && c[2] != host && !slices.Contains(otherNames, c[2]):
			return false
		}
	}
	isElsewhere := func(v marathonapi.Volume) bool { return v.IsCurrent() && v.Host != "" && v.Host != host }
	if a.Members > 0 {
		return slices.ContainsFunc(a.Volumes, func(v marathonapi.Volume) bool { return !isElsewhere(v) })
	}
	return !slices.ContainsFunc(a.Volumes, isElsewhere)
}

// explainFinished explains the missing instances of an app that is probably meant to keep running.
func (a ShownApp) explainFinished(e *explain.Explanation) {
	remedy := "remove the label " + pb.RestartLabel
	if a.Labels[pb.ComposeLabel] != "" {
		remedy = "add `restart: always` to the service, and apply the file"
	}
	e.Because("finished", fmt.Sprintf("%d of %d instances exited with status 0, after which the app isn't restarted", a.TasksFinished, a.Instances),
		"To keep the instances running, "+remedy+".")
}

// explainUnreachable adds a reason for each instance on an unreachable host.
func (a ShownApp) explainUnreachable(e *explain.Explanation) {
	for _, task := range a.Tasks {
		if task.State != "TASK_UNREACHABLE" {
			continue
		}
		if len(a.Volumes) > 0 { // Giving up the instance doesn't help, because the next one needs the same host.
			e.Because("unreachable", "an instance is on the unreachable host "+target.Host(task.Host)+", which has its volumes", "Start the host.").Task = task.ID
			continue
		}
		reason, loss := "an instance is on the unreachable host "+target.Host(task.Host), ""
		if len(task.LocalVolumes) > 0 {
			reason, loss = "an instance waits for the unreachable host "+target.Host(task.Host)+", which has its persistent volumes", " and its data"
		}
		// The hostname would mean the host's current agent, if it has registered with another ID.
		advice := "Start the host. If it is permanently lost, give up the instance" + loss + ": " + text.ShellLine("troupe", "drain", "--mark_gone", task.SlaveID)
		if len(task.LocalVolumes) > 0 { // Such an instance outlasts the removal of its agent.
			advice += " (if that agent is not found: " + text.ShellLine("troupe", "app", "wipe", a.ID, task.ID) + ")"
		}
		e.Because("unreachable", reason, advice).Task = task.ID
	}
}

// recently is the maximum age of a failure that is shown for a running app.
const recently = 10 * time.Minute

// checkAdvice names the task, because the app's ID would mean its replacement, whose checks haven't run yet.
func checkAdvice(task string) string {
	return "If the check is a command, show the output of that: " + text.ShellLine("troupe", "tail", "--follow=false", task, outputfiles.Checks)
}

// explainCheck adds the reason for the first unhealthy instance.
func (a ShownApp) explainCheck(e *explain.Explanation) {
	for _, task := range a.Tasks {
		for _, result := range task.HealthCheckResults {
			if !result.Alive && result.LastFailureCause != "" {
				e.Because("unhealthy", "its health check fails: "+text.FirstLine(result.LastFailureCause), "Check that it listens on the port of the health check, "+
					"and that `troupe trouble` shows no problem of the network. Show its output: troupe app logs "+a.ID+". "+checkAdvice(task.ID))
				return
			}
		}
	}
}

// explainEarlierCheck adds a reason for the first instance that has recently recovered, as between the outages of an app that flaps.
func (a ShownApp) explainEarlierCheck(e *explain.Explanation) {
	for _, task := range a.Tasks {
		for _, result := range task.HealthCheckResults {
			// The timestamps have a fixed width. A failure before the first success is part of the start.
			if failed, err := time.Parse(time.RFC3339, result.LastFailure); err == nil && time.Since(failed) < recently && result.LastFailure > result.FirstSuccess {
				reason := fmt.Sprintf("its health check passes now, but failed %v ago: %s", time.Since(failed).Round(time.Second), text.FirstLine(result.LastFailureCause))
				e.Because("was_unhealthy", reason, "Show its output: troupe app logs "+a.ID+". "+checkAdvice(task.ID))
				return
			}
		}
	}
}

func (a ShownApp) explainFailure(e *explain.Explanation) {
	if failure := a.LastTaskFailure; a.wasRefusedPort() {
		e.Because("port_refused", "on "+target.Host(failure.Host)+": "+text.FirstLine(failure.Message), "It starts as soon as an agent has the port.").Task = failure.TaskID
	} else if failure.State != "" {
		logs := "troupe app logs " + a.ID // It includes the last failed instance only while one is missing.
		if len(a.Tasks) > 0 && len(a.Tasks) >= a.Instances {
			logs += " --previous"
		}
		if a.LastEnd().GetCause() == termination.Unhealthy {
			logs += ". " + checkAdvice(failure.TaskID)
		}
		advice := "Show its output: " + logs
		switch back := "restore an earlier version: troupe app rollback " + a.ID; { // A container that hasn't started has no output.
		case a.LastEnd().GetCause() == termination.NoSpaceForImage:
			advice = "Free space on the disk of the host, or " + back
		case a.LastEnd().GetCause() == termination.HostMemory:
			advice = "Find the tasks that use the most memory: troupe top"
		case a.LastEnd().GetCause() == termination.MemoryLimit && a.Labels[pb.ComposeLabel] != "":
			advice = "Increase its mem_limit, or reduce its memory usage. " + advice
		case a.LastEnd().LacksImage():
			advice = "Check the name of the image, and that the host can reach the registry and has its credentials. Or " + back
		case a.LastEnd().NeverStarted():
			advice = "Correct the setting that the message names, or " + back
		}
		where := "on " + target.Host(failure.Host)
		if failed, err := time.Parse(time.RFC3339, failure.Timestamp); err == nil {
			where = cli.Age(float64(failed.Unix())) + " ago " + where
		}
		e.Because("failed", fmt.Sprintf("the last finished instance, %s, ended as %s: %s", where, failure.State, text.FirstLine(failure.Message)),
			advice).Task = failure.TaskID
	}
}

func (a ShownApp) wasRefusedPort() bool {
	return a.LastEnd().GetCause() == termination.PortRefused
}

// explainQueued adds the reasons why instances were not launched yet.
func (a ShownApp) explainQueued(e *explain.Explanation, w marathonapi.QueueItem) {
	if !w.Delay.Overdue {
		left := time.Duration(w.Delay.TimeLeftSeconds+1) * time.Second
		e.Because("delay", fmt.Sprintf("its instances fail, so the next one is delayed for %v", left), "A change of the app ends the delay.").
			Until = time.Now().Add(left).UTC().Format(time.RFC3339)
		a.explainFailure(e)
		return
	}
	if w.VolumeProblem != "" {
		explainVolume(e, w.VolumeProblem)
		return
	}
	offers := w.ProcessedOffersSummary
	if offers.ProcessedOffersCount == 0 && !a.EveryAgent { // Such an app counts only the offers of agents without an instance.
		e.Because("no_offers", "Marathon has received no offers for it", "Run troupe why marathon, or use the name under which it is registered.")
	}
	for _, one := range offers.RejectSummaryLastOffers {
		if one.Declined == 0 {
			continue
		}
		words, known := shortages[one.Reason]
		if !known {
			words.text = "were not suitable: " + one.Reason
		}
		if one.Reason == "InsufficientPorts" && a.wasRefusedPort() {
			a.explainFailure(e)
		}
		e.Because(one.Reason, fmt.Sprintf("%d of %d offers %s", one.Declined, one.Processed, words.text), words.advice)
	}
}

// shortages contains explanations why offers were unsuitable, by their reason in /v2/queue.
var shortages = map[string]struct{ text, advice string }{
	"UnfulfilledRole":                 {"had no resources of an accepted role", "Check its acceptedResourceRoles."},
	"OutdatedAgent":                   {"were from agents whose version doesn't support the app's definition", "Upgrade Troupe on the agents' hosts"},
	"NoRouter":                        {"were from agents without a router or a free address on the network troupe", "Show the reason: troupe trouble"},
	"UnfulfilledConstraint":           {"were from agents that its constraints exclude", "Compare its constraints with the agents' attributes: troupe agents"},
	"NoCorrespondingReservationFound": {"were not from the agent with its volumes", "It can only run on that agent."},
	"AgentMaintenance":                {"were from agents with upcoming maintenance", "Show the schedule: troupe maintenance"},
	"ReservedForHigherPriority":       {"were from agents that are kept free for an app that has preempted others", "This ends 30 seconds after the preempted instances have stopped."},
	"InsufficientCpus":                {"had too few CPUs", explain.AddRoom},
	"InsufficientMemory":              {"had too little memory", explain.AddRoom},
	"InsufficientDisk":                {"had too little disk", explain.AddRoom},
	"InsufficientGpus":                {"had too few GPUs", "Tasks don't share GPUs. " + preflight.EnableGPUs + "."},
	"InsufficientPorts":               {"did not have the requested port", "Request a fixed port (requirePorts, hostPort) only if necessary. Apps with a domain (--domain) share the ports 80 and 443."},
	"DeclinedScarceResources":         {"had GPUs, which are reserved for apps that need them", "To use these agents, start Marathon with --gpu_scheduling_behavior=unrestricted."},
}

// Reach returns the client for the Marathon instance of a cluster, or an error if the cluster has none.
func Reach(ctx context.Context, m Marathons, leader cli.Endpoint) (marathonapi.Client, error) {
	_, err := m.places(ctx, leader)
	return m.Client(), err
}

// InterruptedUpdate describes an app whose deployment another change has ended.
const InterruptedUpdate = "its update was interrupted, so instances of an earlier version still run"

// ResumeAdvice names the command that completes an interrupted update.
func ResumeAdvice(id string) string {
	return "To complete it, apply its file again, or run: troupe app restart " + cli.Printable(id)
}

// ShownApp is an app with the additional information that `troupe app show` and `troupe why` read.
type ShownApp struct {
	marathonapi.App
	Volumes []marathonapi.Volume `json:"-"` // its named volumes
	OneOffs []string             `json:"-"`
	Ports   shownPorts           `json:"-"`
	route   string               // only for `troupe why URL`
}
