package task

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/messages/images"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// longestLabel is the maximum length of a label value that is also set as a variable, since the size of the environment
// is limited.
const longestLabel = 512

// variable converts a name to a valid shell variable, with one underscore between words.
func variable(name string) string {
	var said strings.Builder
	between := false
	for _, r := range name {
		word := strings.ContainsRune(definition.Lower+definition.Upper+definition.Digits+"_", r)
		if word {
			said.WriteRune(r)
		} else if !between {
			said.WriteByte('_')
		}
		between = !word
	}
	return strings.ToUpper(said.String())
}

func decimal(n float64) string { return strconv.FormatFloat(n, 'f', -1, 64) }

// environment returns the variables of a task, including its location and ports. If two variables have the same name,
// the later one takes effect.
func (b *Builder) environment(own common, host, taskID string, ports []int32, more map[string]string) *mesos.Environment {
	variables := make([]*mesos.Environment_Variable, 0, len(own.told)+len(own.defined)+len(more)+2+5*len(ports))
	variables = append(variables, own.told...)
	variables = append(variables, newVariable("MESOS_TASK_ID", taskID))
	if getsAddressVariables(own.definition) {
		variables = append(variables, newVariable(b.VariablePrefix+"HOST", host))
		if !definition.IsPod(own.definition) {
			variables = b.appendPorts(variables, own.definition, ports)
		}
	}
	if choosesItsAddress(own.definition) {
		for i, v := range variables {
			if v.GetName() == "HOST" || v.GetName() == "PORT" {
				variables[i] = newVariable("MARATHON_"+v.GetName(), v.GetValue())
			}
		}
	}
	for _, name := range values.SortedKeys(more) {
		variables = append(variables, newVariable(name, more[name]))
	}
	variables = append(variables, own.defined...)
	slices.SortStableFunc(variables, func(a, b *mesos.Environment_Variable) int { return strings.Compare(a.GetName(), b.GetName()) })
	last := variables[:0]
	for i, v := range variables {
		if i+1 == len(variables) || variables[i+1].GetName() != v.GetName() {
			last = append(last, v)
		}
	}
	return &mesos.Environment{Variables: last}
}

// getsAddressVariables reports whether tasks get HOST and the variables for ports. Services of Compose don't, because images
// use these names for the address on which they listen. Those that 0.1.0 has created, by its rules 2, may rely on them.
func getsAddressVariables(definition *pb.App) bool {
	rules, _ := strconv.Atoi(definition.GetLabels()[pb.ComposeLabel])
	return rules < 3
}

// choosesItsAddress reports whether HOST and PORT are left to the image, because it can't listen at those of the host. This applies
// only to pushed images, since apps that were written for Mesos expect both variables.
func choosesItsAddress(def *pb.App) bool {
	mappings := def.GetContainer().GetPortMappings()
	return images.IsPushed(definition.ImageOf(def)) && len(mappings) > 0 && mappings[0].GetContainerPort() != 0 && def.Networks[0].GetMode() != definition.ModeHost
}

// common contains the variables that are the same for all instances of a definition. Instances share them, since
// thousands of messages may contain them at once.
type common struct {
	definition *pb.App
	told       []*mesos.Environment_Variable // derived from the definition
	defined    []*mesos.Environment_Variable // set by the definition; these take precedence
}

// commonOf returns the common variables. It reuses them if the last task had the same definition.
func (b *Builder) commonOf(definition *pb.App) common {
	if b.common.definition != definition {
		b.common = newCommon(definition)
	}
	return b.common
}

func newCommon(def *pb.App) common {
	made := common{definition: def, told: []*mesos.Environment_Variable{
		newVariable("MARATHON_APP_ID", def.GetId()),
		newVariable("MARATHON_APP_VERSION", def.GetVersion()),
		newVariable("MARATHON_APP_RESOURCE_CPUS", decimal(def.GetCpus())),
		newVariable("MARATHON_APP_RESOURCE_MEM", decimal(def.GetMem())),
		newVariable("MARATHON_APP_RESOURCE_DISK", decimal(def.GetDisk())),
		newVariable("MARATHON_APP_RESOURCE_GPUS", decimal(float64(def.GetGpus()))),
	}}
	if image := def.GetContainer().GetDocker().GetImage(); image != "" {
		made.told = append(made.told, newVariable("MARATHON_APP_DOCKER_IMAGE", image))
	}
	var names []string
	for _, name := range values.SortedKeys(def.GetLabels()) {
		if value := def.Labels[name]; len(value) < longestLabel {
			names = append(names, variable(name))
			made.told = append(made.told, newVariable("MARATHON_APP_LABEL_"+variable(name), value))
		}
	}
	made.told = append(made.told, newVariable("MARATHON_APP_LABELS", strings.Join(names, " ")))
	for _, name := range values.SortedKeys(def.GetEnv()) {
		value := def.Env[name]
		if named, isSecret := definition.SecretOf(value); isSecret {
			made.defined = append(made.defined, &mesos.Environment_Variable{
				Name: &name, Type: mesos.Environment_Variable_SECRET.Enum(), Secret: definition.Secret(def, named),
			})
			continue
		}
		made.defined = append(made.defined, newVariable(name, value.GetStringValue()))
	}
	return made
}

// newVariable creates a variable with a single memory allocation.
func newVariable(name, value string) *mesos.Environment_Variable {
	made := &struct {
		variable    mesos.Environment_Variable
		name, value string
	}{name: name, value: value}
	made.variable.Name, made.variable.Value = &made.name, &made.value
	return &made.variable
}

func (b *Builder) appendPorts(variables []*mesos.Environment_Variable, def *pb.App, ports []int32) []*mesos.Environment_Variable {
	var all []string
	formerly := def.GetRules() == 0 // Earlier versions set another port, on which existing apps may rely.
	for i, p := range definition.PortsOf(def) {
		number := ports[i]
		if def.Networks[0].GetMode() == definition.ModeContainer && (number == 0 || formerly) {
			number = p.Inside(number)
		}
		value := strconv.Itoa(int(number))
		all = append(all, value)
		variables = append(variables, newVariable(b.VariablePrefix+"PORT"+strconv.Itoa(i), value))
		switch {
		case p.Declared != 0:
			variables = append(variables, newVariable(b.VariablePrefix+"PORT_"+strconv.Itoa(int(p.Declared)), value))
		case !formerly:
			variables = append(variables, newVariable(b.VariablePrefix+"PORT_"+value, value))
		}
		if p.Name == "" {
			continue
		}
		name := variable(p.Name)
		variables = append(variables, newVariable(b.VariablePrefix+"PORT_"+name, value))
		// A shell can't read this variable, but other programs can.
		if asWritten := strings.ToUpper(p.Name); asWritten != name && !formerly {
			variables = append(variables, newVariable(b.VariablePrefix+"PORT_"+asWritten, value))
		}
	}
	if len(all) > 0 {
		variables = append(variables, newVariable(b.VariablePrefix+"PORT", all[0]), newVariable(b.VariablePrefix+"PORTS", strings.Join(all, ",")))
	}
	return variables
}

// podEnvironment returns the variables of a container, including the locations of all containers. The container's own
// definition overrides the pod's.
func (b *Builder) podEnvironment(a *pb.App, container *pb.PodContainer, host, taskID string, ports []int32) *mesos.Environment {
	own := proto.CloneOf(a)
	if own.Env == nil {
		own.Env = map[string]*structpb.Value{}
	}
	maps.Copy(own.Env, container.Environment)
	variables := map[string]string{
		"MARATHON_CONTAINER_ID":            container.GetName(),
		"MARATHON_CONTAINER_RESOURCE_CPUS": decimal(container.Resources.GetCpus()),
		"MARATHON_CONTAINER_RESOURCE_MEM":  decimal(container.Resources.GetMem()),
		"MARATHON_CONTAINER_RESOURCE_DISK": decimal(container.Resources.GetDisk()),
		"MARATHON_CONTAINER_RESOURCE_GPUS": decimal(float64(container.Resources.GetGpus())),
	}
	for i, p := range definition.PortsOf(a) {
		name := variable(p.Name)
		variables["EP_CONTAINER_"+name] = strconv.Itoa(int(p.Inside(ports[i])))
		if ports[i] != 0 {
			variables["ENDPOINT_"+name] = strconv.Itoa(int(ports[i]))
			variables["EP_HOST_"+name] = variables["ENDPOINT_"+name]
		}
		if a.GetRules() != 0 && !definition.SharesHost(a) { // The port on which the container itself listens.
			variables["ENDPOINT_"+name] = variables["EP_CONTAINER_"+name]
		}
	}
	return b.environment(newCommon(own), host, taskID, ports, variables)
}
