package marathon

import (
	"fmt"
	"strconv"
	"strings"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// metricsTargetLabel contains a MetricsTarget. It is reserved, so a task of another group can't name the app.
const metricsTargetLabel = "troupe.metrics"

// MetricsTarget is the place at which an instance of an app with MetricsLabel serves its metrics.
type MetricsTarget struct {
	App string
	// Port is the one on which the instance itself listens.
	Port uint16
	// Path begins with a slash, and can have a query.
	Path string
}

// AddTo returns the labels of a task with the target.
func (t MetricsTarget) AddTo(labels *mesos.Labels) *mesos.Labels {
	label := &mesos.Label{Key: new(metricsTargetLabel), Value: new(fmt.Sprintf("%s %d %s", t.App, t.Port, t.Path))}
	return &mesos.Labels{Labels: append(labels.GetLabels(), label)}
}

// MetricsTargetOf returns the target in the labels of a task.
func MetricsTargetOf(labels *mesos.Labels) (target MetricsTarget, found bool) {
	for _, label := range labels.GetLabels() {
		if label.GetKey() != metricsTargetLabel {
			continue
		}
		if words := strings.Fields(label.GetValue()); len(words) == 3 && strings.HasPrefix(words[2], "/") {
			port, err := strconv.ParseUint(words[1], 10, 16)
			return MetricsTarget{App: words[0], Port: uint16(port), Path: words[2]}, err == nil
		}
	}
	return target, false
}
