package explain

import (
	"encoding/json"
	"fmt"

	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// Value is a name, state or amount in a text, for programs that display it differently.
type Value struct {
	// Text is the part of the text that contains the value. Values are in the order of the text.
	Text string `json:"text"`
	// Name is the name of a framework or host. Text also contains an ID.
	Name  string `json:"name,omitempty"`
	Task  string `json:"task_id,omitempty"`
	State string `json:"state,omitempty"`
	// Resources is in the format of /state. It is missing for reservations and volumes.
	Resources json.RawMessage `json:"resources,omitempty"`
}

func (v Value) String() string { return v.Text }

// sentence formats a text, and returns it with the values among the arguments.
func sentence(format string, args ...any) (text string, values []Value) {
	for _, arg := range args {
		if value, ok := arg.(Value); ok {
			values = append(values, value)
		}
	}
	return fmt.Sprintf(format, args...), values
}

// prepend inserts a text before the reason's text.
func (r *Reason) prepend(format string, args ...any) {
	text, values := sentence(format, args...)
	r.Text, r.Values = text+r.Text, append(values, r.Values...)
}

// refused returns the allocator's reason.
func refused(r *local.Refusal) *Reason {
	reason := because(r.GetCause(), "%s", r.GetMessage())
	for _, text := range r.GetAmounts() {
		reason.Values = append(reason.Values, amounts(text))
	}
	return reason
}

func stateOf(state mesos.TaskState) Value { return Value{Text: state.String(), State: state.String()} }

// amounts returns a value for printed resources.
func amounts(text string) Value {
	value := Value{Text: text}
	if parsed, err := resources.Parse(text, "*"); err == nil {
		value.Resources = state.Amounts(parsed)
	}
	return value
}

func frameworkName(f *view.Framework) Value {
	return Value{Text: nameOfFramework(f) + " (" + f.ID() + ")", Name: nameOfFramework(f)}
}

// agentName returns the agent's ID and hostname.
func (s *snapshot) agentName(id string) Value {
	for _, a := range s.agents {
		if a.ID() == id {
			return Value{Text: id + " (" + s.label(hostOf(a)) + ")", Name: hostOf(a)}
		}
	}
	return Value{Text: id}
}
