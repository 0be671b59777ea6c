package compose

import (
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file converts the key x-troupe. In a service, it contains fields of the app, and short forms for the most common fields. In a
// volume, it contains fields for the mounts of the volume.

// setExtension sets the fields of the app that x-troupe contains, such as autoscale. null removes a field. Labels and
// variables are added to those of the service.
func (s *composeService) setExtension() {
	given, isSet := s.Extensions["x-troupe"]
	fields, isObject := given.(object)
	if _, renames := fields["id"]; isSet && !isObject || renames {
		s.invalid("x-troupe", "expected fields of an app other than id, such as {priority: 10}")
		return
	}
	isNull := func(_ string, value any) bool { return value == nil }
	for name, value := range fields {
		own, _ := s.app[name].(object)
		if added, isMap := value.(object); isMap && own != nil && (name == "labels" || name == "env") {
			maps.Copy(own, added)
			maps.DeleteFunc(own, isNull)
		} else if docker, _ := added["docker"].(object); name == "container" && docker != nil && docker["image"] == nil && docker["build"] == nil {
			maps.Copy(s.docker, docker) // Without an image, it can't replace the container.
			maps.Copy(s.container, with(added, "docker", s.docker))
		} else {
			s.app[name] = value
		}
	}
	maps.DeleteFunc(s.app, isNull)
	hasReplicas := s.Scale != nil || s.deploy.Replicas != nil || fields["instances"] != nil
	if (fields["autoscale"] != nil || fields["everyAgent"] == true) && !hasReplicas && s.app["instances"] == 1 {
		delete(s.app, "instances") // Marathon computes the number, so Compose's default doesn't apply.
	}
	s.expandShortForms()
}

// expandShortForms converts the short forms to fields of the app. They are domain, canaries, framework, and release with a
// text or a list.
func (s *composeService) expandShortForms() {
	switch command := s.app["release"].(type) {
	case string:
		s.app["release"] = object{"cmd": command}
	case []any:
		s.app["release"] = object{"args": s.releaseArguments(command)}
	}
	if given := s.app["domain"]; given != nil {
		list, isList := given.([]any)
		if !isList {
			list = []any{given}
		}
		var domains []string
		for _, entry := range list {
			domain, _ := entry.(string)
			if domains = append(domains, domain); domain == "" {
				s.invalid("x-troupe.domain", "expected a domain such as shop.example.com, or a list of them")
			}
		}
		s.app["labels"] = with(s.app["labels"], marathon.DomainLabel, strings.Join(domains, ","))
	}
	if given := s.app["canaries"]; given != nil {
		if count, isNumber := given.(int); !isNumber || count < 1 {
			s.invalid("x-troupe.canaries", "expected the number of instances that get a new version first, such as 1")
		}
		s.app["upgradeStrategy"] = with(s.app["upgradeStrategy"], "canary", object{"instances": given})
	}
	if given := s.app["framework"]; given == true {
		s.app["labels"] = with(s.app["labels"], marathon.FrameworkLabel, "true")
	} else if given != nil && given != false {
		s.invalid("x-troupe.framework", "expected true or false")
	}
	delete(s.app, "framework")
	delete(s.app, "domain")
	delete(s.app, "canaries")
}

// releaseArguments converts a list that takes the place of the service's command, after its entrypoint.
func (s *composeService) releaseArguments(command []any) (arguments []any) {
	if len(command) == 0 || slices.ContainsFunc(command, func(word any) bool { _, isText := word.(string); return !isText }) {
		s.invalid("x-troupe.release", `expected a command, or a list of texts such as [migrate, --steps, "1"]`)
	}
	for _, word := range s.Entrypoint[min(1, len(s.Entrypoint)):] { // See setProgram.
		arguments = append(arguments, word)
	}
	return append(arguments, command...)
}

// with returns a copy of an object, which can be nil, with one more field.
func with(fields any, name string, value any) object {
	former, _ := fields.(object)
	extended := object{}
	maps.Copy(extended, former)
	extended[name] = value
	return extended
}

// setMembers checks a service with members in its x-troupe. The number of members replaces the number of replicas.
func (s *composeService) setMembers() {
	if s.app["members"] == nil {
		return
	}
	if s.GetScale() > 1 {
		s.invalid("x-troupe", "members replace replicas and scale; remove these")
	} else if field(s.Extensions["x-troupe"], "instances") == nil && s.app["instances"] == 1 {
		delete(s.app, "instances")
	}
	for _, volume := range listAt(s.container, "volumes") {
		name, isNamed := field(volume, "persistent", "name").(string)
		if folder := s.folders[appid.Under(s.Group, name)]; isNamed && folder != "" {
			s.invalid("volumes", "each member starts with its own empty volume, which can't be filled from %s; put these files into the image, "+
				"or mount each of them read-only", s.relative(folder))
		}
	}
}

// setVolumeExtension copies the x-troupe of a volume to the service's mounts of that volume. source is the name of the volume in the file,
// and name is its name in the app.
func (s *composeService) setVolumeExtension(source, name string) {
	given, isSet := s.model.Volumes[source].Extensions["x-troupe"]
	if !isSet {
		return
	}
	invalid := func(reason string) { s.reject(s.place("volumes."+source+".x-troupe"), "volume %s: %s", source, reason) }
	fields, isObject := given.(object)
	isUnknown := func(key string) bool { return key != "singleWriter" && key != "size" && key != "backup" }
	isWritable := func(mount any) bool { return field(mount, "mode") != "RO" }
	mounts := slices.DeleteFunc(slices.Clone(listAt(s.container, "volumes")), func(mount any) bool { return field(mount, "persistent", "name") != name })
	switch {
	case !isObject || slices.ContainsFunc(sortedKeys(fields), isUnknown):
		invalid("x-troupe: expected singleWriter, size or backup, such as {singleWriter: true}")
	case len(mounts) == 0:
		invalid("x-troupe can't be used with this driver or these driver_opts; remove it")
	case isScheduled(s.ServiceConfig) && fields["singleWriter"] == true && slices.ContainsFunc(mounts, isWritable):
		invalid("with singleWriter, the job " + s.Name + " can't write to it; mount it with :ro")
	case !s.isMountedByApp(source):
		invalid("x-troupe needs a service without a schedule that mounts the volume; remove it")
	}
	for _, mount := range mounts {
		persistent := field(mount, "persistent").(object)
		if maps.Copy(persistent, fields); !isWritable(mount) {
			delete(persistent, "singleWriter") // The writer declares it.
		}
	}
}

// isMountedByApp reports whether a service that isn't a job mounts a volume of the file. Jobs have no settings for volumes.
func (p *Project) isMountedByApp(source string) bool {
	for _, service := range p.model.Services {
		if !isScheduled(service) && slices.ContainsFunc(service.Volumes, func(v types.ServiceVolumeConfig) bool { return v.Source == source }) {
			return true
		}
	}
	return false
}
