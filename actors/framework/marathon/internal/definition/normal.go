package definition

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Settings are the options of the scheduler that definitions depend on.
type Settings struct {
	// Executor is the default executor of apps; empty or "//cmd" means the agent's default executor.
	Executor string
	// Bridge is the CNI network for containers in bridge mode.
	Bridge string
	// DefaultNetwork is the default network for containers. If it is empty, apps must specify one.
	DefaultNetwork string
	// KeepsPortRules means that the servers in the cluster may not enforce closedPortRules, so no further app gets them.
	KeepsPortRules bool

	// replacedAtOnce is the default unreachableStrategy, which all apps share.
	replacedAtOnce *structpb.Value
}

// NewSettings returns the settings with these fields.
func NewSettings(executor, bridge, defaultNetwork string) Settings {
	return Settings{Executor: executor, Bridge: bridge, DefaultNetwork: defaultNetwork, replacedAtOnce: atOnce()}
}

// Clients can express the same definition in several ways: with deprecated fields, without optional fields, or with
// fields that have no effect. The scheduler uses only the normal form, which contains all defaults and no deprecated
// fields. Clients also receive this form, and sending it back doesn't change the app.

// PresentRules is the current value of App.rules.
const PresentRules = 4

// Complete returns the normal form of a client's definition. The given role is the default.
func (s Settings) Complete(c Change, asked *pb.AppChange, role string) *pb.App {
	rules := int32(PresentRules)
	if s.KeepsPortRules {
		rules = max(closedPortRules-1, c.Before.GetRules())
	}
	if c.Before != nil && c.Before.GetRules() != rules {
		if same := s.define(c, asked, role, c.Before.GetRules()); equalDefinitions(c.Before, same) {
			return same
		}
	}
	return s.define(c, asked, role, rules)
}

// define completes a definition by a version of the rules; see App.rules.
func (s Settings) define(of Change, asked *pb.AppChange, role string, rules int32) *pb.App {
	if IsPod(asked.App) {
		pod := proto.CloneOf(asked.App.Pod)
		if slices.ContainsFunc(pod.Volumes, func(v *pb.PodVolume) bool { return v.Persistent != nil && v.Persistent.Name == nil }) {
			role = VolumeRole(role)
		}
		values.OrDefault(&pod.Role, role)
		return s.podAsApp(of.ID, pod, of.Before, rules)
	}
	var after *pb.App
	if rules == 0 {
		after = s.defineLegacy(of.Before, asked)
	} else {
		after = s.normalize(of.Before, asked, rules)
	}
	// A pointer to the requested ID would keep the entire request in memory.
	after.Id, after.Version, after.VersionInfo = new(of.ID), nil, nil
	// Marathon's web UI sends an empty role if the field is not filled in.
	if after.GetRole() == "" {
		if Resident(after) {
			role = VolumeRole(role)
		}
		after.Role = &role
	}
	for i, dependency := range after.Dependencies {
		after.Dependencies[i] = appid.Under(appid.Parent(of.ID), dependency)
	}
	return after
}

// Adopt normalizes a definition. Its port lists are complete, even if they are empty. Its ports stay open, because its tasks keep running.
func (s Settings) Adopt(id string, given *pb.App, role string) *pb.App {
	asked := &pb.AppChange{App: given, Whole: true, Fields: []string{"portDefinitions", "container.portMappings"}}
	after := s.define(Change{ID: id}, asked, role, closedPortRules-1)
	after.Version, after.VersionInfo = given.Version, given.VersionInfo
	return after
}

// request is a client's definition of an app, converted to current fields.
type request struct {
	app    *pb.App
	fields []string // JSON names of the specified fields
	// definitions and mappings report whether the client specified ports of that kind. An empty list means no ports, a
	// missing list means one port.
	definitions, mappings bool
}

func (r *request) has(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(r.fields, name) })
}

// normalize completes a client's definition for an existing app, or for a new one if before is nil.
func (s Settings) normalize(before *pb.App, asked *pb.AppChange, rules int32) *pb.App {
	there := before
	if asked.Whole {
		before = nil
	}
	r := &request{app: proto.CloneOf(asked.App), fields: slices.Clone(asked.Fields)}
	container := asked.GetApp().GetContainer()
	r.definitions = r.has("portDefinitions", "ports")
	r.mappings = r.has("container.portMappings", "container.docker.portMappings") || len(container.GetPortMappings())+len(container.GetDocker().GetPortMappings()) > 0
	s.convertDeprecated(r, before)
	if before != nil {
		r.merge(before)
	}
	a := r.app
	completeMembers(a)
	nameNetworks(a, s.DefaultNetwork)
	if a.Networks[0].GetMode() == ModeHost {
		r.completeOnHost()
	} else {
		r.completeContainerNetwork()
	}
	if container := a.Container; container != nil {
		values.OrDefault(&container.Type, engineOf(container))
	}
	keepDisks(there, a)
	a.Rules = &rules
	s.addDefaults(a)
	return a
}

// convertDeprecated converts deprecated fields to their replacements.
func (s Settings) convertDeprecated(r *request, before *pb.App) {
	a := r.app
	if len(a.Fetch) == 0 && len(a.Uris) > 0 {
		for _, uri := range a.Uris {
			a.Fetch = append(a.Fetch, &pb.Artifact{Uri: new(uri), Extract: new(isArchive(uri))})
		}
		r.fields = append(r.fields, "fetch")
	}
	if r.has("ports") && len(a.PortDefinitions) == 0 {
		for _, port := range a.Ports {
			a.PortDefinitions = append(a.PortDefinitions, &pb.PortDefinition{Port: new(port)})
		}
		r.fields = append(r.fields, "portDefinitions")
	}
	if network := s.olderNetwork(a); network != nil && len(a.Networks) == 0 {
		a.Networks = []*pb.Network{network}
		r.fields = append(r.fields, "networks")
	}
	if a.IpAddress != nil && a.Container == nil { // A command without a container can have its own address.
		a.Container = &pb.Container{Type: new(TypeMesos)}
		if before.GetContainer() != nil {
			a.Container = proto.CloneOf(before.Container)
			r.mappings = !SharesHost(before)
		}
		r.fields = append(r.fields, "container")
	}
	if docker := a.GetContainer().GetDocker(); docker != nil {
		if len(a.Container.PortMappings) == 0 {
			a.Container.PortMappings = docker.PortMappings
		}
		docker.Network, docker.PortMappings = nil, nil
	}
	if found := discoveredPorts(a.IpAddress); len(found) > 0 {
		a.Container.PortMappings, r.mappings = found, true
	}
	a.Ports, a.Uris, a.IpAddress = nil, nil, nil
}

// merge changes the specified fields of an app and keeps the others.
func (r *request) merge(before *pb.App) {
	change := r.app
	r.app = proto.CloneOf(before)
	setFields(r.app, change, r.fields)
	r.definitions = r.definitions || SharesHost(before)
	r.mappings = r.mappings || !r.has("container") && !SharesHost(before)
}

// setFields changes fields of a definition, given by their JSON names.
func setFields(a, change *pb.App, fields []string) {
	from, to := change.ProtoReflect(), a.ProtoReflect()
	set := func(field protoreflect.FieldDescriptor) {
		if from.Has(field) {
			to.Set(field, from.Get(field))
		} else {
			to.Clear(field)
		}
	}
	all := from.Descriptor().Fields()
	for i := range all.Len() {
		if slices.Contains(fields, all.Get(i).JSONName()) {
			set(all.Get(i))
		}
	}
	// A new command replaces the arguments, and vice versa.
	if slices.Contains(fields, "cmd") != slices.Contains(fields, "args") {
		set(all.ByName("cmd"))
		set(all.ByName("args"))
	}
}

// completeOnHost adds one port to an app in the host's network, unless the client specified a list of ports. Port
// mappings don't apply there.
func (r *request) completeOnHost() {
	a := r.app
	if a.Container != nil {
		a.Container.PortMappings = nil
	}
	if len(a.PortDefinitions) == 0 && !r.definitions {
		a.PortDefinitions = []*pb.PortDefinition{{Name: new("default")}}
	}
	completeDefinitions(a)
}

// completeContainerNetwork adds a container and one mapped port to an app with its own network, unless the client
// specified a list of ports. Ports specified in the format for the host's network are converted.
func (r *request) completeContainerNetwork() {
	a := r.app
	if a.Container == nil {
		a.Container = &pb.Container{Type: new(TypeMesos)}
	}
	if len(a.Container.PortMappings) == 0 && !r.mappings {
		a.Container.PortMappings = []*pb.PortMapping{{Name: new("default")}}
	}
	// Old entries may remain from the time when the app used the host's network.
	listed := r.mappings && !r.has("portDefinitions")
	for len(a.Container.PortMappings) < len(a.PortDefinitions) && !listed {
		a.Container.PortMappings = append(a.Container.PortMappings, &pb.PortMapping{})
	}
	a.PortDefinitions, a.RequirePorts = nil, nil
	completeMappings(a.Container, a.Networks[0].GetMode())
}

// engineOf returns the default type of a container: Docker if it has an image.
func engineOf(container *pb.Container) string {
	if container.Docker != nil {
		return TypeDocker
	}
	return TypeMesos
}
