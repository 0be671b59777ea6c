package marathon

import (
	"slices"
	"strconv"
	"strings"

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
		word := strings.ContainsRune(lower+upper+digits+"_", r)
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
func (c Config) environment(own common, offer *mesos.Offer, taskID string, ports []int32, more map[string]string) *mesos.Environment {
	variables := make([]*mesos.Environment_Variable, 0, len(own.told)+len(own.defined)+len(more)+2+5*len(ports))
	variables = append(variables, own.told...)
	variables = append(variables, newVariable("MESOS_TASK_ID", taskID))
	if getsAddressVariables(own.definition) {
		variables = append(variables, newVariable(c.VariablePrefix+"HOST", offer.GetHostname()))
		if !isPod(own.definition) {
			variables = c.appendPorts(variables, own.definition, ports)
		}
	}
	if choosesItsAddress(own.definition) {
		for i, v := range variables {
			if v.GetName() == "HOST" || v.GetName() == "PORT" {
				variables[i] = newVariable("MARATHON_"+v.GetName(), v.GetValue())
			}
		}
	}
	for _, name := range sortedKeys(more) {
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
func choosesItsAddress(definition *pb.App) bool {
	mappings := definition.GetContainer().GetPortMappings()
	return images.IsPushed(imageOf(definition)) && len(mappings) > 0 && mappings[0].GetContainerPort() != 0 && definition.Networks[0].GetMode() != modeHost
}

// common contains the variables that are the same for all instances of a definition. Instances share them, since
// thousands of messages may contain them at once.
type common struct {
	definition *pb.App
	told       []*mesos.Environment_Variable // derived from the definition
	defined    []*mesos.Environment_Variable // set by the definition; these take precedence
}

// commonOf returns the common variables. It reuses them if the last task had the same definition.
func (m *Marathon) commonOf(definition *pb.App) common {
	if m.common.definition != definition {
		m.common = newCommon(definition)
	}
	return m.common
}

func newCommon(definition *pb.App) common {
	made := common{definition: definition, told: []*mesos.Environment_Variable{
		newVariable("MARATHON_APP_ID", definition.GetId()),
		newVariable("MARATHON_APP_VERSION", definition.GetVersion()),
		newVariable("MARATHON_APP_RESOURCE_CPUS", decimal(definition.GetCpus())),
		newVariable("MARATHON_APP_RESOURCE_MEM", decimal(definition.GetMem())),
		newVariable("MARATHON_APP_RESOURCE_DISK", decimal(definition.GetDisk())),
		newVariable("MARATHON_APP_RESOURCE_GPUS", decimal(float64(definition.GetGpus()))),
	}}
	if image := definition.GetContainer().GetDocker().GetImage(); image != "" {
		made.told = append(made.told, newVariable("MARATHON_APP_DOCKER_IMAGE", image))
	}
	var names []string
	for _, name := range sortedKeys(definition.GetLabels()) {
		if value := definition.Labels[name]; len(value) < longestLabel {
			names = append(names, variable(name))
			made.told = append(made.told, newVariable("MARATHON_APP_LABEL_"+variable(name), value))
		}
	}
	made.told = append(made.told, newVariable("MARATHON_APP_LABELS", strings.Join(names, " ")))
	for _, name := range sortedKeys(definition.GetEnv()) {
		value := definition.Env[name]
		if named, isSecret := secretOf(value); isSecret {
			made.defined = append(made.defined, &mesos.Environment_Variable{
				Name: &name, Type: mesos.Environment_Variable_SECRET.Enum(), Secret: secret(definition, named),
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

func (c Config) appendPorts(variables []*mesos.Environment_Variable, definition *pb.App, ports []int32) []*mesos.Environment_Variable {
	var all []string
	formerly := definition.GetRules() == 0 // Earlier versions set another port, on which existing apps may rely.
	for i, p := range portsOf(definition) {
		number := ports[i]
		if definition.Networks[0].GetMode() == modeContainer && (number == 0 || formerly) {
			number = p.inside(number)
		}
		value := strconv.Itoa(int(number))
		all = append(all, value)
		variables = append(variables, newVariable(c.VariablePrefix+"PORT"+strconv.Itoa(i), value))
		switch {
		case p.declared != 0:
			variables = append(variables, newVariable(c.VariablePrefix+"PORT_"+strconv.Itoa(int(p.declared)), value))
		case !formerly:
			variables = append(variables, newVariable(c.VariablePrefix+"PORT_"+value, value))
		}
		if p.name == "" {
			continue
		}
		name := variable(p.name)
		variables = append(variables, newVariable(c.VariablePrefix+"PORT_"+name, value))
		// A shell can't read this variable, but other programs can.
		if asWritten := strings.ToUpper(p.name); asWritten != name && !formerly {
			variables = append(variables, newVariable(c.VariablePrefix+"PORT_"+asWritten, value))
		}
	}
	if len(all) > 0 {
		variables = append(variables, newVariable(c.VariablePrefix+"PORT", all[0]), newVariable(c.VariablePrefix+"PORTS", strings.Join(all, ",")))
	}
	return variables
}
