package alerter

import (
	"cmp"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/trouble"
)

// maxSilences is the limit for each group.
const maxSilences = 100

// covers reports whether a problem is on the target host, or affects only the target app, group or job.
func covers(target string, t *trouble.Trouble) bool {
	if target == "" || slices.Contains(t.Hosts, target) {
		return true
	}
	if t.Group == "" { // A lost host is a problem even if it runs only silenced apps.
		return false
	}
	id := "/" + strings.Trim(target, "/")
	isOther := func(affected string) bool {
		_, name, _ := strings.Cut(affected, " ")
		return name != target && !alerts.Within(name, id)
	}
	return alerts.Within(t.Group, id) || len(t.Affected) > 0 && int(t.AffectedCount) <= len(t.Affected) && !slices.ContainsFunc(t.Affected, isOther)
}

func (a *Alerter) isSilenced(r *receiver, t *trouble.Trouble) bool {
	for _, silence := range a.silences.All() {
		if alerts.Within(r.record.Group, silence.Group) && covers(silence.Target, t) {
			return true
		}
	}
	return false
}

func (a *Alerter) setSilence(ctx actors.Context, request *alerts.SetSilence) *alerts.AlertsChanged {
	var former []string
	others := map[string]int{}
	for key, silence := range a.silences.All() {
		if silence.Target == request.Target && slices.Contains(request.Groups, silence.Group) {
			former = append(former, key)
		} else {
			others[silence.Group]++
		}
	}
	if request.Seconds == 0 && len(former) == 0 {
		return refuse(statusNotFound, "you have no silence for %s; see `troupe alert list`", cmp.Or(request.Target, "all problems"))
	}
	for _, group := range request.Groups {
		if request.Seconds > 0 && others[group] >= maxSilences {
			return refuse(statusConflict, "the group %s can have %d silences; end one with `troupe alert silence --for=0`", group, maxSilences)
		}
	}
	for _, key := range former {
		a.silences.Delete(key)
		a.changed(key)
	}
	if request.Seconds == 0 {
		return &alerts.AlertsChanged{}
	}
	changed := &alerts.AlertsChanged{Until: ctx.Now().Unix() + request.Seconds}
	for _, group := range request.Groups {
		key := a.storage.newKey("silence")
		a.silences.Set(key, &alerts.Silence{Group: group, Target: request.Target, Until: changed.Until, Creator: request.Creator})
		a.changed(key)
		for _, p := range a.problems.All() {
			if t := p.record.Trouble; p.present && alerts.Within(t.Group, group) && covers(request.Target, t) {
				changed.Silenced++
			}
		}
	}
	return changed
}

func (a *Alerter) expireSilences(ctx actors.Context) {
	for key, silence := range a.silences.All() {
		if silence.Until <= ctx.Now().Unix() {
			a.silences.Delete(key)
			a.changed(key)
		}
	}
}
