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
	if found, isList := any(message).(*marathon.AppsFound); isList {
		return any(hideInApps(found, func(app *marathon.App) bool { return deploys(who, app) })).(M)
	}
	hidden := Hide(message)
	if any(hidden) != any(message) {
		restore(who, hidden.ProtoReflect(), message.ProtoReflect())
	}
	return hidden
}

// deploys reports whether a message is an app or a job that the user may change.
func deploys(who rights.Set, message proto.Message) bool {
	switch definition := message.(type) {
	case *marathon.App:
		return who.Level(appid.Parent(appid.Absolute(definition.GetId()))) >= rights.Deployer
	case *chronos.Job:
		return who.Level(definition.Group()) >= rights.Deployer
	}
	return false
}

// restore puts the original definitions that the user may change back into a hidden copy.
func restore(who rights.Set, hidden, original protoreflect.Message) {
	for _, field := range fieldsWithVariables(original.Descriptor()) {
		switch {
		case !original.Has(field) || field.IsMap():
		case field.IsList():
			list := original.Get(field).List()
			for i := range list.Len() {
				if one := list.Get(i); deploys(who, one.Message().Interface()) {
					hidden.Mutable(field).List().Set(i, one)
				} else {
					restore(who, hidden.Get(field).List().Get(i).Message(), one.Message())
				}
			}
		case deploys(who, original.Get(field).Message().Interface()):
			hidden.Set(field, original.Get(field))
		default:
			restore(who, hidden.Mutable(field).Message(), original.Get(field).Message())
		}
	}
}
