// Package variables hides the values of environment variables from users who may not change an app, a job or a task. It treats files in
// definitions, and the commands of Compose services, like variables.
//
//	if !who.SeesVariables(framework) {
//		task = variables.Hide(task)
//	}
//
// It finds the variables in any message by its type, so a new response or event needs no code here.
package variables

import (
	"runtime"
	"slices"
	"strings"
	"sync"
	"weak"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

// Hide returns a message whose variables have the value rights.HiddenValue. It returns the message itself if it has no
// variables, and never modifies it.
func Hide[M proto.Message](message M) M {
	if found, isList := any(message).(*marathon.AppsFound); isList {
		return any(hideInApps(found, func(proto.Message) bool { return false })).(M)
	}
	if !contains(message, func(string) bool { return true }) {
		return message
	}
	hidden := proto.CloneOf(message)
	visit(hidden.ProtoReflect(), func(_, _ string, set func(string)) { set(rights.HiddenValue) })
	return hidden
}

// AreHidden reports whether a message contains variables that Hide has replaced.
func AreHidden(message proto.Message) bool {
	return contains(message, func(value string) bool { return value == rights.HiddenValue })
}

// CopyValues sets the variables of a definition to the values that they have in another one, and hides the others. A
// comparison of the two then reveals nothing about the values. It modifies the definition.
func CopyValues(to, from proto.Message) {
	values := map[string][]string{} // Several containers of a pod can have a variable with the same name.
	visit(from.ProtoReflect(), func(name, value string, _ func(string)) { values[name] = append(values[name], value) })
	visit(to.ProtoReflect(), func(name, _ string, set func(string)) {
		if len(values[name]) == 0 {
			set(rights.HiddenValue)
			return
		}
		set(values[name][0])
		values[name] = values[name][1:]
	})
}

func contains(message proto.Message, matches func(value string) bool) (found bool) {
	visit(message.ProtoReflect(), func(_, value string, _ func(string)) { found = found || matches(value) })
	return found
}

// hideInApps returns the same copy of a definition each time, because the API caches the encodings of up to ten
// thousand apps by their addresses.
func hideInApps(found *marathon.AppsFound, except func(proto.Message) bool) *marathon.AppsFound {
	hidden := shallowCopy(found)
	hidden.Apps = slices.Clone(found.Apps)
	for i, status := range found.Apps {
		app, rollout := status.App, hideExcept(status.Rollout, except)
		if !except(app) {
			app = hiddenApp(app)
		}
		if app != status.App || rollout != status.Rollout {
			hidden.Apps[i] = shallowCopy(status)
			hidden.Apps[i].App, hidden.Apps[i].Rollout = app, rollout
		}
	}
	return hidden
}

// hiddenApps contains the copy of each definition with variables, while the definition exists.
var hiddenApps sync.Map // weak.Pointer[marathon.App] to *marathon.App

func hiddenApp(app *marathon.App) *marathon.App {
	key := weak.Make(app)
	if cached, found := hiddenApps.Load(key); found {
		return cached.(*marathon.App)
	}
	hidden := Hide(app)
	if hidden != app {
		hiddenApps.Store(key, hidden)
		runtime.AddCleanup(app, hiddenApps.Delete, any(key))
	}
	return hidden
}

func shallowCopy[M proto.Message](message M) M {
	copied := message.ProtoReflect().New()
	for field, value := range message.ProtoReflect().Range {
		copied.Set(field, value)
	}
	return copied.Interface().(M)
}

// visitor receives a variable, and a function that changes its value.
type visitor func(name, value string, set func(string))

// visit calls a function for all variables in a message.
func visit(message protoreflect.Message, f visitor) {
	if !message.IsValid() {
		return
	}
	if visitOwn := holders[message.Descriptor().FullName()]; visitOwn != nil {
		visitOwn(message.Interface(), f)
	}
	if visitOwn := commandHolders[message.Descriptor().FullName()]; visitOwn != nil {
		visitOwn(message.Interface(), f)
	}
	for _, field := range fieldsWithVariables(message.Descriptor()) {
		switch {
		case !message.Has(field):
		case field.IsMap():
			for _, value := range message.Get(field).Map().Range {
				visit(value.Message(), f)
			}
		case field.IsList():
			list := message.Get(field).List()
			for i := range list.Len() {
				visit(list.Get(i).Message(), f)
			}
		default:
			visit(message.Get(field).Message(), f)
		}
	}
}

// groupVariable contains the group of a job. Like the ID of an app, it is visible.
const groupVariable = "TROUPE_GROUP"

// holders are the types that directly contain variables.
var holders = map[protoreflect.FullName]func(proto.Message, visitor){
	"mesos.v1.Environment.Variable": holder(func(v *mesos.Environment_Variable, f visitor) {
		if v.Value != nil {
			f(v.GetName(), v.GetValue(), func(value string) { v.Value = &value })
		}
		if secret := v.GetSecret().GetValue(); secret != nil {
			f(v.GetName(), string(secret.Data), func(value string) { secret.Data = []byte(value) })
		}
	}),
	"troupe.chronos.Variable": holder(func(v *chronos.Variable, f visitor) {
		if v.Name != groupVariable && v.Secret == nil {
			f(v.Name, v.Value, func(value string) { v.Value = value })
		}
	}),
	"troupe.marathon.App":          holder(func(app *marathon.App, f visitor) { visitMap(app.Env, f) }),
	"troupe.marathon.Pod":          holder(func(pod *marathon.Pod, f visitor) { visitMap(pod.Environment, f) }),
	"troupe.marathon.PodContainer": holder(func(c *marathon.PodContainer, f visitor) { visitMap(c.Environment, f) }),
	"troupe.marathon.Volume":       holder(func(v *marathon.Volume, f visitor) { visitFile(v.GetContainerPath(), &v.Content, f) }),
	"troupe.marathon.PodVolume":    holder(func(v *marathon.PodVolume, f visitor) { visitFile(v.GetName(), &v.Content, f) }),
	"troupe.chronos.Volume":        holder(func(v *chronos.Volume, f visitor) { visitFile(v.ContainerPath, &v.Content, f) }),
	"mesos.v1.Parameter": holder(func(p *mesos.Parameter, f visitor) {
		visitParameter(p.GetKey(), p.GetValue(), func(value string) { p.Value = &value }, f)
	}),
	"troupe.marathon.Parameter": holder(func(p *marathon.Parameter, f visitor) {
		visitParameter(p.GetKey(), p.GetValue(), func(value string) { p.Value = &value }, f)
	}),
	"troupe.chronos.Parameter": holder(func(p *chronos.Parameter, f visitor) {
		visitParameter(p.Key, p.Value, func(value string) { p.Value = value }, f)
	}),
}

func holder[M proto.Message](visitOwn func(M, visitor)) func(proto.Message, visitor) {
	return func(message proto.Message, f visitor) { visitOwn(message.(M), f) }
}

// visitMap skips references to secrets, which contain only a name.
func visitMap(variables map[string]*structpb.Value, f visitor) {
	for name, variable := range variables {
		if text, isText := variable.GetKind().(*structpb.Value_StringValue); isText {
			f(name, text.StringValue, func(value string) { variables[name] = structpb.NewStringValue(value) })
		}
	}
}

// visitFile treats the text of a configuration file like a variable, with a name that no variable can have.
func visitFile(name string, content **string, f visitor) {
	if *content != nil {
		f("="+name, **content, func(value string) { *content = &value })
	}
}

// visitParameter visits Docker's option --env=NAME=VALUE.
func visitParameter(key, assignment string, set func(string), f visitor) {
	if name, value, hasValue := strings.Cut(assignment, "="); hasValue && (key == "env" || key == "e") {
		f(name, value, func(value string) { set(name + "=" + value) })
	}
}

var fieldCache sync.Map // protoreflect.MessageDescriptor to []protoreflect.FieldDescriptor

// fieldsWithVariables returns the fields of a type whose messages can contain variables at any depth.
func fieldsWithVariables(message protoreflect.MessageDescriptor) []protoreflect.FieldDescriptor {
	if cached, found := fieldCache.Load(message); found {
		return cached.([]protoreflect.FieldDescriptor)
	}
	var fields []protoreflect.FieldDescriptor
	for i := range message.Fields().Len() {
		if field := message.Fields().Get(i); reachesVariables(field.Message(), map[protoreflect.FullName]bool{}) {
			fields = append(fields, field)
		}
	}
	fieldCache.Store(message, fields)
	return fields
}

func reachesVariables(message protoreflect.MessageDescriptor, seen map[protoreflect.FullName]bool) bool {
	if message == nil || seen[message.FullName()] {
		return false
	}
	seen[message.FullName()] = true
	for i := range message.Fields().Len() {
		if reachesVariables(message.Fields().Get(i).Message(), seen) {
			return true
		}
	}
	return holders[message.FullName()] != nil || commandHolders[message.FullName()] != nil
}
