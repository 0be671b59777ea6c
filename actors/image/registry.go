package image

import (
	"fmt"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/messages/local"
)

// registry contains the types that interfaces can contain, by name.
var registry = struct {
	sync.RWMutex
	types map[string]reflect.Type
}{types: map[string]reflect.Type{}}

var _ = Types(false, 0, int8(0), int16(0), int32(0), int64(0), uint(0), uint8(0), uint16(0), uint32(0), uint64(0),
	float32(0), float64(0), "", []byte(nil))

// Types registers the types of these values, so that interfaces in an actor's state can contain them. Messages don't
// need to be registered. Call it during package initialization. It panics if two types have the same name:
//
//	var _ = image.Types(&admission{}, &departure{})
func Types(values ...any) struct{} {
	registry.Lock()
	defer registry.Unlock()
	for _, value := range values {
		t := reflect.TypeOf(value)
		name := asInProgram(typeName(t))
		if known, ok := registry.types[name]; ok && known != t {
			panic("image: two types are named " + name)
		}
		registry.types[name] = t
	}
	return struct{}{}
}

// registeredFor returns the registered types that implement an interface, sorted by name.
func registeredFor(iface reflect.Type) []reflect.Type {
	registry.RLock()
	defer registry.RUnlock()
	var types []reflect.Type
	for _, t := range registry.types {
		if iface.NumMethod() > 0 && t.Implements(iface) {
			types = append(types, t)
		}
	}
	slices.SortFunc(types, func(a, b reflect.Type) int { return strings.Compare(typeName(a), typeName(b)) })
	return types
}

func isRegistered(t reflect.Type) bool {
	registry.RLock()
	defer registry.RUnlock()
	return registry.types[asInProgram(typeName(t))] == t
}

// typeNamed returns a registered type or a message type.
func typeNamed(name string) (reflect.Type, error) {
	if full, ok := strings.CutPrefix(name, messagePrefix); ok {
		message, err := local.FindMessage(protoreflect.FullName(full))
		if err != nil {
			return nil, fmt.Errorf("unknown message %s", full)
		}
		return reflect.TypeOf(message.Zero().Interface()), nil
	}
	registry.RLock()
	defer registry.RUnlock()
	if t, ok := registry.types[asInProgram(name)]; ok {
		return t, nil
	}
	return nil, fmt.Errorf("unknown type %s: it was renamed, or its package does not register it with image.Types", name)
}

const messagePrefix = "message "

// typeName returns a unique name, unlike reflect.Type.String.
func typeName(t reflect.Type) string {
	if t.Kind() == reflect.Pointer {
		if isMessage(t.Elem()) {
			return messagePrefix + string(reflect.Zero(t).Interface().(proto.Message).ProtoReflect().Descriptor().FullName())
		}
		return "*" + typeName(t.Elem())
	}
	if t.Name() == "" || t.PkgPath() == "" {
		return t.String()
	}
	return t.PkgPath() + "." + t.Name()
}

// testedPackage returns the import path of the package whose tests this process runs; empty in other programs.
var testedPackage = sync.OnceValue(func() string {
	if build, ok := debug.ReadBuildInfo(); ok {
		if path, isTest := strings.CutSuffix(build.Path, ".test"); isTest {
			return path
		}
	}
	return ""
})

// asInProgram prepares names of types for a comparison. A program has the package path main, but its tests use its import path.
// They must still read the images of that program.
func asInProgram(names string) string {
	if testedPackage() == "" {
		return names
	}
	return strings.ReplaceAll(names, testedPackage()+".", "main.")
}

var messageInterface = reflect.TypeFor[proto.Message]()

// isMessage reports whether t is the struct of a generated message.
func isMessage(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && reflect.PointerTo(t).Implements(messageInterface)
}
