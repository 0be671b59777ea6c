package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/text"
)

// schemaFile is the JSON Schema for the files of `troupe apply`. `troupe explain` and docs/reference/definitions.md have the same
// texts.
const schemaFile = "cmd/troupe/internal/commands/apply/schema.json"

// internalFields are fields of definitions that clients can't set.
var internalFields = map[protoreflect.FullName]bool{
	"troupe.marathon.App.pod": true, "troupe.marathon.App.rules": true, "troupe.marathon.App.version": true, "troupe.marathon.App.version_info": true,
	"troupe.marathon.App.store_urls": true, "troupe.marathon.Pod.version": true, "troupe.marathon.Docker.credential": true,
	"troupe.chronos.Job.success_count": true, "troupe.chronos.Job.error_count": true, "troupe.chronos.Job.errors_since_last_success": true,
	"troupe.chronos.Job.last_success": true, "troupe.chronos.Job.last_error": true,
}

type object = map[string]any

// schema returns the JSON Schema, with the comments of the .proto files as descriptions, and the page with its fields.
func schema(files *protoregistry.Files) (written, page string, err error) {
	w := schemaWriter{definitions: object{}}
	for name, message := range map[string]protoreflect.FullName{"app": "troupe.marathon.App", "pod": "troupe.marathon.Pod", "job": "troupe.chronos.Job"} {
		found, err := files.FindDescriptorByName(message)
		if err != nil {
			return "", "", err
		}
		w.define(name, found.(protoreflect.MessageDescriptor))
	}
	for name, definition := range groupSchema() {
		w.definitions[name] = definition
	}
	w.defineBuild("Docker", "PodImage", "JobContainer")
	page = writeDefinitions(w.definitions)
	w.defineCompose()
	text, err := json.MarshalIndent(object{
		"$schema": "http://json-schema.org/draft-07/schema#", "title": "Files for troupe apply", "$ref": "#/definitions/document", "definitions": w.definitions,
	}, "", " ")
	return string(text) + "\n", page, err
}

// inline returns a value as JSON on one line.
func inline(value any) string {
	if word, is := value.(string); is {
		return word
	}
	line, _ := text.JSON(value) // Strings, numbers and lists can be encoded.
	return string(line)
}

// groupSchema returns the definitions of documents and groups, which exist only in files.
func groupSchema() object {
	refer := func(name string) object { return object{"$ref": "#/definitions/" + name} }
	required := func(names ...string) object {
		var any []object
		for _, name := range names {
			any = append(any, object{"required": []string{name}})
		}
		return object{"anyOf": any}
	}
	list := func(name, about string) object {
		return object{"type": "array", "items": refer(name), "description": about}
	}
	byRole := func(value object, about string) object {
		return object{"type": "object", "additionalProperties": value, "description": about}
	}
	words := object{"type": "string"}
	return object{
		"document": object{
			"if": object{"type": "array"}, "then": object{"items": refer("document")},
			"else": object{"if": required("services"), "then": refer("compose"), "else": object{"if": required("containers"), "then": refer("pod"),
				"else": object{"if": required("schedule", "parents"), "then": refer("job"),
					"else": object{"if": required("apps", "pods", "groups", "jobs", "access", "quotas", "weights", "reservations", "enforceRole"), "then": refer("group"), "else": refer("app")}}}},
		},
		"group": object{
			"type": "object", "description": "Apps, pods and jobs whose IDs begin with that of the group, and settings of roles.", "additionalProperties": false,
			"properties": object{
				"$schema":      words,
				"id":           object{"type": "string", "description": "ID of the group, such as /shop. IDs in the group are relative to it."},
				"apps":         list("app", "Apps of the group."),
				"pods":         list("pod", "Pods of the group."),
				"jobs":         list("job", "Jobs of the group."),
				"groups":       list("group", "Subgroups."),
				"dependencies": object{"type": "array", "items": words, "description": "Apps and groups that must run before the apps of this group start."},
				"enforceRole":  object{"type": "boolean", "description": "Whether the apps of this top-level group must have its name as their role."},
				"access": object{"type": "object", "additionalProperties": object{"type": "string", "enum": []string{"viewer", "deployer", "admin"}},
					"description": `Levels in the group by principal, such as {"group:dev": "deployer"}. Unlisted users lose their grants; unlisted tokens keep them.`},
				"quotas": byRole(object{"type": "object", "additionalProperties": false, "properties": object{"guarantee": words, "limit": words}},
					`Quotas by role, such as {"shop": {"guarantee": "cpus:4;mem:4096", "limit": "cpus:8"}}.`),
				"weights": byRole(object{"type": "number"}, `Weights by role, such as {"shop": 2}. The default is 1.`),
				"reservations": byRole(object{"type": "object", "additionalProperties": words},
					`Reserved resources by role and host, such as {"shop": {"node1": "cpus:2;mem:1024"}}.`),
			},
		},
	}
}

// defineBuild adds the field build, which exists only in files, to the definitions that name an image.
func (w schemaWriter) defineBuild(holders ...string) {
	text := func(about string) object { return object{"type": "string", "description": about} }
	w.definitions["Build"] = object{"type": []string{"object", "string"}, "description": "Settings of `docker build`.", "additionalProperties": false, "properties": object{
		"context":          text("Folder with the source code, relative to the definition's file, or the URL of a Git repository."),
		"dockerfile":       text("Path of the Dockerfile, relative to the context."),
		"dockerfileInline": text("Text of the Dockerfile."),
		"target":           text("Stage of the Dockerfile to build."),
		"platform":         text("Platform of the image, such as linux/arm64, instead of that of most agents."),
		"args":             object{"type": "object", "additionalProperties": object{"type": []string{"string", "number", "boolean"}}, "description": "Values for ARG, by name."},
		"options":          object{"type": "array", "items": object{"type": "string"}, "description": "Further flags of `docker build`, such as --no-cache."},
	}}
	for _, name := range holders {
		w.definitions[name].(object)["properties"].(object)["build"] = object{
			"allOf": []object{{"$ref": "#/definitions/Build"}}, "examples": []any{"./web"},
			"description": "Folder or settings with which troupe apply builds the image, if that has no name.",
		}
	}
}

// defineCompose adds the definition of a Compose file. It describes only x-troupe, so editors can combine it with Compose's own schema.
func (w schemaWriter) defineCompose() {
	propertiesOf := func(name string) object { return w.definitions[name].(object)["properties"].(object) }
	app, job := maps.Clone(propertiesOf("app")), object{}
	for _, name := range strings.Fields("schedule scheduleTimeZone retries maxCompletionTime concurrent disabled cpus mem disk owner description confined") {
		job[name] = propertiesOf("job")[name]
	}
	job["env"], job["secrets"] = app["env"], app["secrets"]
	delete(app, "id")
	app["schedule"] = object{"description": "Makes the service a job with this schedule.", "examples": []string{"30 2 * * *"}}
	app["domain"] = object{"type": []string{"string", "array"}, "items": object{"type": "string"}, "examples": []string{"shop.example.com"},
		"description": "Domain, or list of domains, at which the service is served by HTTPS."}
	app["framework"] = object{"type": "boolean", "description": "Gives the service what a scheduler needs to run a framework in its group."}
	app["canaries"] = object{"type": "integer", "minimum": 1, "description": "Number of instances that get a new version first, and wait for their promotion."}
	app["release"] = object{"anyOf": []any{object{"type": []string{"string", "array"}}, app["release"]}, "examples": []string{"shop migrate"},
		"description": "Command that runs before each new version, such as a migration. A list needs no shell."}
	extension := func(properties object) object {
		for name, property := range properties { // Compose replaces variables, and null removes a field.
			about := property.(object)["description"]
			properties[name] = object{"description": about, "anyOf": []any{property, object{"type": []string{"null", "string"}, "pattern": `\$`}}}
		}
		return object{"additionalProperties": false, "properties": properties}
	}
	w.definitions["x-troupe"] = object{
		"type": "object", "description": "Settings of the service for Troupe. Docker ignores them.",
		"if": object{"required": []string{"schedule"}, "properties": object{"schedule": object{"type": "string"}}}, "then": extension(job), "else": extension(app),
	}
	service := object{"properties": object{"x-troupe": object{"$ref": "#/definitions/x-troupe"}}}
	disk := object{}
	for _, name := range []string{"singleWriter", "size", "backup"} {
		disk[name] = propertiesOf("PersistentVolume")[name]
	}
	volume := object{"properties": object{"x-troupe": extension(disk)}}
	w.definitions["compose"] = object{"properties": object{"services": object{"additionalProperties": service}, "volumes": object{"additionalProperties": volume}}}
}

// schemaWriter collects the definitions of messages.
type schemaWriter struct{ definitions object }

// define adds the definition of a message, under a name for `troupe explain`.
func (w schemaWriter) define(name string, message protoreflect.MessageDescriptor) {
	properties := object{}
	w.definitions[name] = object{
		"type": "object", "description": plain(comment(message)), "additionalProperties": false, "properties": properties,
		"patternProperties": object{"^[^A-Za-z]": object{}}, // fields that are commented out, such as __cmd__, and $schema
	}
	for i := range message.Fields().Len() {
		field := message.Fields().Get(i)
		if internalFields[field.FullName()] {
			continue
		}
		property := w.property(field)
		about, standard, example := split(plain(comment(field)))
		if about != "" {
			property["description"] = about
		}
		if standard != "" {
			property["default"] = value(standard)
		}
		if example != "" {
			property["examples"] = []any{value(example)}
		}
		properties[field.JSONName()] = property
	}
}

func comment(of protoreflect.Descriptor) string {
	return of.ParentFile().SourceLocations().ByDescriptor(of).LeadingComments
}

// notes matches the end of a comment: "Default: 1." and "Example: nginx:1.27".
var notes = pattern.Of(`^(.*?) ?(?:Default: (.+?)\.)? ?(?:Example: (.+))?$`)

func split(text string) (about, standard, example string) {
	parts := notes().FindStringSubmatch(text)
	return parts[1], parts[2], parts[3]
}

// value returns a value in a comment, which can be JSON.
func value(text string) any {
	var decoded any
	if json.Unmarshal([]byte(text), &decoded) == nil {
		return decoded
	}
	return text
}

func (w schemaWriter) property(field protoreflect.FieldDescriptor) object {
	switch {
	case field.IsMap():
		return object{"type": "object", "additionalProperties": w.single(field.MapValue(), nil)}
	case field.IsList():
		return object{"type": "array", "items": w.single(field, marathon.ValuesOf(field.FullName()))}
	}
	return w.single(field, marathon.ValuesOf(field.FullName()))
}

// single returns the schema of one value. Every value can also be a text with a variable.
func (w schemaWriter) single(field protoreflect.FieldDescriptor, values []string) object {
	variable := `\$\{var\.`
	orVariable := func(kind string) object { return object{"type": []string{kind, "string"}, "pattern": variable} }
	switch field.Kind() {
	case protoreflect.BoolKind:
		return orVariable("boolean")
	case protoreflect.Int32Kind, protoreflect.Int64Kind:
		return orVariable("integer")
	case protoreflect.DoubleKind:
		return orVariable("number")
	case protoreflect.MessageKind:
		message := field.Message()
		switch message.FullName() {
		case "google.protobuf.Value": // texts and objects, such as references to secrets
			return object{"type": []string{"string", "number", "boolean", "object"}}
		case "google.protobuf.ListValue":
			return object{"type": "array", "items": object{"type": []string{"string", "number"}}}
		case "google.protobuf.Struct":
			return object{"type": "object"}
		}
		name := string(message.Name())
		if message.ParentFile().Package() == "troupe.chronos" {
			name = "Job" + name
		}
		if w.definitions[name] == nil {
			w.define(name, message)
		}
		return object{"allOf": []object{{"$ref": "#/definitions/" + name}}} // A plain $ref would hide the description of the field.
	default:
		if values != nil {
			return object{"type": "string", "pattern": fmt.Sprintf("^(?:%s)$|%s", strings.Join(anyCase(values), "|"), variable)}
		}
		return object{"type": []string{"string", "number", "boolean"}}
	}
}

// anyCase returns patterns for words in any letter case, because JSON Schema has no flag for that.
func anyCase(words []string) []string {
	patterns := make([]string, len(words))
	for i, word := range words {
		for _, letter := range word {
			if lower, upper := strings.ToLower(string(letter)), strings.ToUpper(string(letter)); lower != upper {
				patterns[i] += "[" + upper + lower + "]"
			} else {
				patterns[i] += regexp.QuoteMeta(string(letter))
			}
		}
	}
	return patterns
}

// plain converts a comment to a single line.
func plain(comment string) string { return strings.Join(strings.Fields(comment), " ") }
