package compose

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/diff"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file stores a variable as a secret of its service if plans hide it, and its value comes from outside the files.

// outsideVariable is a variable whose value comes from .env, an env_file or the environment of the command.
type outsideVariable struct {
	name, value string
	// isConfidential means that plans hide it.
	isConfidential bool
}

// findOutsideVariables sets outside.
func (p *Project) findOutsideVariables() {
	literals := map[string]bool{}
	for _, doc := range p.documents {
		addLiterals(literals, doc.Node)
	}
	for _, service := range p.model.Services {
		variables := variablesOf(service)
		maps.DeleteFunc(variables, func(name string, given any) bool {
			value, _ := given.(string)
			return value == "" || literals[name+"="+value] || !p.isInserted(service, name, value)
		})
		hidden := p.Variables.HiddenIn(variables)
		for _, name := range sortedKeys(variables) {
			value := variables[name].(string)
			isConfidential := slices.Contains(hidden, name) && !isDataPath(service, name, value)
			p.outside[service.Name] = append(p.outside[service.Name], outsideVariable{name, value, isConfidential})
		}
	}
}

// variablesOf returns the variables of a service, including those in x-troupe.
func variablesOf(service types.ServiceConfig) object {
	variables := object{}
	for name, value := range service.Environment {
		if value != nil {
			variables[name] = *value
		}
	}
	added, _ := field(service.Extensions["x-troupe"], "env").(object)
	maps.Copy(variables, added)
	return variables
}

// addLiterals adds each NAME=VALUE that a document yields if no variable is set.
func addLiterals(to map[string]bool, node *yaml.Node) {
	withDefaults := func(scalar *yaml.Node) string {
		unset := func(string) (string, bool) { return "", false }
		text, _ := template.SubstituteWithOptions(document.Resolved(scalar).Value, unset, template.WithoutLogging)
		return text // It is empty if a variable is required.
	}
	for name, value := range document.Pairs(node) {
		to[name.Value+"="+withDefaults(value)] = true
	}
	for _, child := range node.Content {
		if node.Kind == yaml.SequenceNode {
			to[withDefaults(child)] = true
		}
		addLiterals(to, child)
	}
}

// isInserted reports whether the loader has taken the value of a variable from another variable, or from an env_file.
func (p *Project) isInserted(service types.ServiceConfig, name, value string) bool {
	isFromFile := service.Environment[name] != nil && p.written.Services[service.Name].Environment[name] == nil
	return isFromFile || p.inserted[value] || p.inserted[name+"="+value] || p.model.Environment[name] == value
}

// isDataPath reports whether a variable says where a service keeps its data. Marathon must see it to protect the data from changes.
func isDataPath(service types.ServiceConfig, name, value string) bool {
	isMounted := slices.ContainsFunc(service.Volumes, func(v types.ServiceVolumeConfig) bool {
		return strings.HasPrefix(value+"/", path.Clean(v.Target)+"/")
	})
	isHiddenByChance := diff.Secrets{}.HiddenIn(object{name: value}) == nil // as is /var/lib/postgresql with the password postgres
	return isMounted || isHiddenByChance && path.IsAbs(value) && namedvolume.IsDataVariable(name)
}

// HasConfidentialVariables reports whether Translate needs Existing.SecretObstacle.
func (p *Project) HasConfidentialVariables() bool {
	all := slices.Concat(slices.Collect(maps.Values(p.outside))...)
	return slices.ContainsFunc(all, func(v outsideVariable) bool { return v.isConfidential })
}

// protectVariables replaces the confidential variables in the app or job of a service by secrets. One that the stored definition has in
// plain text stays until AdoptSecretVariables, so that an unchanged file changes nothing.
func (s *composeService) protectVariables(fields, stored object) {
	id := s.idOf(s.Name)
	for _, v := range s.outside[s.Name] {
		former, source := variableIn(stored, v.name)
		isSecret := source == secrets.OfVariable(id, v.name) // It stays one if it was hidden only because of another variable's value.
		if value, _ := variableIn(fields, v.name); value != v.value || !v.isConfidential && !isSecret {
			continue
		}
		s.Variables.Hide(v.value)
		switch {
		case former == v.value, former == rights.HiddenValue:
			s.plain[id] = append(s.plain[id], v)
		case s.existing.SecretObstacle != "" && !isSecret:
			s.Exposed[id] = append(s.Exposed[id], v.name)
		default:
			s.Variables.Hide(former)
			s.storeVariable(id, fields, v)
		}
	}
}

// notePlainArguments adds a note for each command of a service into which the loader has inserted a password.
func (s *composeService) notePlainArguments() {
	commands := map[string][]string{"command": s.Command, "entrypoint": s.Entrypoint}
	if s.HealthCheck != nil {
		commands["healthcheck"] = s.HealthCheck.Test
	}
	for _, key := range sortedKeys(commands) {
		if line := strings.Join(commands[key], " "); s.Variables.MaskValues(line) != line {
			s.remark(key, "the password in its %s is stored unencrypted, also in backups; set it in environment, "+
				"and let a shell read it as $$NAME", key)
		}
	}
}

// variableIn returns the text of a variable in an app or a job, or else the source of its secret. The definition can be nil.
func variableIn(definition object, name string) (value, source string) {
	if entry := jobVariable(definition, name); entry != nil {
		value, _ = entry["value"].(string)
		source, _ = entry["secret"].(string)
		return value, source
	}
	value, _ = field(definition, "env", name).(string)
	if key, isSecret := field(definition, "env", name, "secret").(string); isSecret {
		source, _ = field(definition, "secrets", key, "source").(string)
	}
	return value, source
}

// jobVariable returns the entry of a job's variable; nil if it has none.
func jobVariable(job object, name string) object {
	for _, entry := range listAt(job, "environmentVariables") {
		if field(entry, "name") == name {
			return entry.(object)
		}
	}
	return nil
}

func (p *Project) storeVariable(id string, fields object, v outsideVariable) {
	source := secrets.OfVariable(id, v.name)
	p.SecretValues[source] = []byte(v.value)
	if entry := jobVariable(fields, v.name); entry != nil {
		delete(entry, "value")
		entry["secret"] = source
		return
	}
	fields["env"] = with(fields["env"], v.name, object{"secret": path.Base(source)})
	fields["secrets"] = with(fields["secrets"], path.Base(source), object{"source": source})
}

// AdoptSecretVariables replaces the confidential variables that an app or a job still has in plain text by secrets, and reports whether
// there were any. This replaces the instances of an app, so call it only if a change does that anyway.
func (p *Project) AdoptSecretVariables(one App) bool {
	if p.existing.SecretObstacle != "" || p.plain[one.ID] == nil {
		return false
	}
	for _, v := range p.plain[one.ID] {
		p.storeVariable(one.ID, one.Fields, v)
	}
	delete(p.plain, one.ID)
	return true
}

// NotePlainVariables adds a note if services keep confidential variables in plain text.
func (p *Project) NotePlainVariables() {
	var all []string
	for _, id := range sortedKeys(p.plain) {
		for _, v := range p.plain[id] {
			all = append(all, v.name+" of "+id)
		}
	}
	if all == nil {
		return
	}
	reason := "until the next change that replaces the service"
	if p.existing.SecretObstacle != "" {
		reason = "because " + p.existing.SecretObstacle
	}
	p.Notes = append(p.Notes, fmt.Sprintf("these variables stay unencrypted %s: %s", reason, strings.Join(all, ", ")))
}

// DescribeExposure describes the effect of Exposed on a service.
func (p *Project) DescribeExposure(id string) string {
	return fmt.Sprintf("stores %s unencrypted in its definition, and thus in backups, because %s", strings.Join(p.Exposed[id], " and "),
		p.existing.SecretObstacle)
}
