package marathon

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/structpb"
)

// enumerations contains the values of fields that accept a fixed set of strings. Some of these fields also accept other
// types.
var enumerations = map[protoreflect.FullName][]string{
	"troupe.marathon.App.constraints":                 operators,
	"troupe.marathon.App.kill_selection":              killSelections,
	"troupe.marathon.App.unreachable_strategy":        {"disabled"},
	"troupe.marathon.Container.type":                  {"MESOS", "DOCKER"},
	"troupe.marathon.Docker.network":                  {"HOST", "BRIDGE", "USER", "NONE"},
	"troupe.marathon.Endpoint.protocol":               transports,
	"troupe.marathon.ExternalVolume.provider":         {"csi", "dvdi", "mount"},
	"troupe.marathon.HealthCheck.ip_protocol":         {"IPv4", "IPv6"},
	"troupe.marathon.HealthCheck.protocol":            {"HTTP", "HTTPS", "TCP", "COMMAND", "MESOS_HTTP", "MESOS_HTTPS", "MESOS_TCP", "IMAGE"},
	"troupe.marathon.HttpCheck.scheme":                schemes,
	"troupe.marathon.IpcInfo.mode":                    {"PRIVATE", "SHARE_PARENT"},
	"troupe.marathon.Network.mode":                    {"host", "container", "container/bridge"},
	"troupe.marathon.PersistentVolume.constraints":    operators,
	"troupe.marathon.PersistentVolume.type":           {"root", "path", "mount"},
	"troupe.marathon.PodConstraint.operator":          operators,
	"troupe.marathon.PodImage.kind":                   {"DOCKER"},
	"troupe.marathon.PortDefinition.protocol":         transports,
	"troupe.marathon.PortMapping.protocol":            transports,
	"troupe.marathon.ReadinessCheck.protocol":         schemes,
	"troupe.marathon.Residency.task_lost_behavior":    {"WAIT_FOREVER", "RELAUNCH_AFTER_TIMEOUT"},
	"troupe.marathon.ResourceLimits.cpus":             {"unlimited"},
	"troupe.marathon.ResourceLimits.mem":              {"unlimited"},
	"troupe.marathon.Scaling.kind":                    {"fixed"},
	"troupe.marathon.Scheduling.kill_selection":       killSelections,
	"troupe.marathon.Scheduling.unreachable_strategy": {"disabled"},
	"troupe.marathon.Volume.mode":                     {"RO", "RW"},
}

var (
	operators      = []string{"UNIQUE", "CLUSTER", "GROUP_BY", "LIKE", "UNLIKE", "MAX_PER", "IS"}
	killSelections = []string{"YOUNGEST_FIRST", "OLDEST_FIRST"}
	transports     = []string{"tcp", "udp", "udp,tcp"}
	schemes        = []string{"HTTP", "HTTPS"}
)

// ValuesOf returns the values of a field that accepts a fixed set of strings and nothing else; nil for others.
func ValuesOf(field protoreflect.FullName) []string { return enumerations[field] }

// Canonicalize converts the enumerations in a definition to the API's spelling, since clients can use any case.
func Canonicalize(m proto.Message) { canonicalize(m.ProtoReflect()) }

func canonicalize(m protoreflect.Message) {
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		values := enumerations[field.FullName()]
		switch {
		case field.IsMap():
		case field.IsList():
			for i := range value.List().Len() {
				if member := value.List().Get(i); field.Message() != nil {
					canonicalizeMember(member.Message(), values)
				} else if values != nil {
					value.List().Set(i, protoreflect.ValueOfString(canonical(values, member.String())))
				}
			}
		case field.Message() != nil:
			canonicalizeMember(value.Message(), values)
		case values != nil:
			m.Set(field, protoreflect.ValueOfString(canonical(values, value.String())))
		}
		return true
	})
}

// canonicalizeMember converts a message in a field with these values. In a list, such as ["hostname", "UNIQUE"], the
// second string is the enumeration.
func canonicalizeMember(m protoreflect.Message, values []string) {
	switch m := m.Interface().(type) {
	case *structpb.Value:
		if text, is := m.GetKind().(*structpb.Value_StringValue); is {
			text.StringValue = canonical(values, text.StringValue)
		}
	case *structpb.ListValue:
		if len(m.Values) > 1 {
			canonicalizeMember(m.Values[1].ProtoReflect(), values)
		}
	case *structpb.Struct:
	default:
		canonicalize(m.ProtoReflect())
	}
}

func canonical(values []string, given string) string {
	if i := slices.IndexFunc(values, func(value string) bool { return strings.EqualFold(value, given) }); i >= 0 {
		return values[i]
	}
	return given
}

// Error implements error.
func (r *Refused) Error() string { return r.GetMessage() }
