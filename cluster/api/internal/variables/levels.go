package variables

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
)

// HideFrom is like Hide, but keeps the values of the apps and jobs in groups in which the user is a deployer.
func HideFrom[M proto.Message](who rights.Set, message M) M {
	if who.Level("/") >= rights.Deployer {
		return message
	}
	isDeployed := func(message proto.Message) bool { return deploys(who, message) }
	if found, isList := any(message).(*marathon.AppsFound); isList {
		return any(hideInApps(found, isDeployed)).(M)
	}
	return hideExcept(message, isDeployed)
}

// hideExcept is like Hide, but keeps the messages for which except is true.
func hideExcept[M proto.Message](message M, except func(proto.Message) bool) M {
	if except(message) {
		return message
	}
	hidden := Hide(message)
	if any(hidden) != any(message) {
		restore(hidden.ProtoReflect(), message.ProtoReflect(), except)
	}
	return hidden
}

// deploys reports whether a message is an app or a job that the user may change, or has the commands of such an app.
func deploys(who rights.Set, message proto.Message) bool {
	deploysApp := func(id string) bool { return who.Level(appid.Parent(appid.Absolute(id))) >= rights.Deployer }
	switch definition := message.(type) {
	case *marathon.App:
		return deploysApp(definition.GetId())
	case *marathon.Run:
		return deploysApp(definition.GetAppId())
	case *marathon.Event:
		return definition.GetHealthCheck() != nil && deploysApp(definition.GetAppId())
	case *chronos.Job:
		return who.Level(definition.Group()) >= rights.Deployer
	}
	return false
}

// restore puts the original messages for which except is true back into a hidden copy.
func restore(hidden, original protoreflect.Message, except func(proto.Message) bool) {
	for _, field := range fieldsWithVariables(original.Descriptor()) {
		switch {
		case !original.Has(field) || field.IsMap():
		case field.IsList():
			list := original.Get(field).List()
			for i := range list.Len() {
				if one := list.Get(i); except(one.Message().Interface()) {
					hidden.Mutable(field).List().Set(i, one)
				} else {
					restore(hidden.Get(field).List().Get(i).Message(), one.Message(), except)
				}
			}
		case except(original.Get(field).Message().Interface()):
			hidden.Set(field, original.Get(field))
		default:
			restore(hidden.Mutable(field).Message(), original.Get(field).Message(), except)
		}
	}
}
