// Package stored converts Marathon's records that contain definitions to stored entries, and back. These records are the apps, projects,
// deployments, operations and runs.
//
// Marathon keeps and forgets whole records. At the end of a turn, a Writer stores only what has changed:
//
//	w.Keep("marathon/app/shop/web", record)
//	w.Write(&journal)
//
// A State reads them, from the store or from a backup:
//
//	err := stored.NewState(entries).Read("marathon/app/shop/web", record)
//
// # Formats
//
// In format 1, a record is one entry under its own key. Format 2 splits it into a head and parts, each of which is a message of the record's
// type. Merging them in the order of their keys gives the record, with the digest of each configuration file instead of its content.
//
//	marathon/2/app/ID                 the head of an app: its record without the parts
//	marathon/2/app/ID@VERSION         a definition and its author
//	marathon/2/app/ID@VERSION/images  the images of the configuration that began with this version
//	marathon/2/project/ID             the head of a project
//	marathon/2/project/ID@NUMBER      a revision
//	marathon/2/…                      other records, which have no parts
//	marathon/2/file/DIGEST            the content of a file, as long as an entry names its SHA-256 digest
//
// A state can contain both formats, because records are migrated one by one. A record has format 2 if its head exists. The head is written
// last, by the change that deletes the entry of format 1. Version 0.4.0 refuses a state with any key of format 2.
package stored

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

const (
	recordPrefix = "marathon/"
	splitPrefix  = "marathon/2/"
	filePrefix   = splitPrefix + "file/"
	// partMark precedes the name of a part. IDs can't contain it.
	partMark = "@"
)

func headKey(key string) string { return splitPrefix + strings.TrimPrefix(key, recordPrefix) }

// RecordKey returns the key of the record to which an entry belongs; empty for a file.
func RecordKey(entryKey string) string {
	name, isSplit := strings.CutPrefix(entryKey, splitPrefix)
	switch {
	case !isSplit:
		return entryKey
	case strings.HasPrefix(entryKey, filePrefix):
		return ""
	}
	name, _, _ = strings.Cut(name, partMark)
	return recordPrefix + name
}

// A part is the content of one entry.
type part struct {
	name    string // the end of its key; empty for the head
	message proto.Message
	// version is set for a part with a definition. Marathon never modifies a stored definition, so an equal pointer means an equal part.
	version *pb.App
}

// split returns the parts of a record, followed by its head. They share their contents with the record.
func split(record proto.Message) (parts []part) {
	switch r := record.(type) {
	case *pb.AppRecord:
		if hasOrderedVersions(r) {
			return append(partsOfApp(r), part{message: without(r, "versions", "authors", "images")})
		}
	case *pb.ProjectRecord:
		for n, revision := range r.Revisions {
			parts = append(parts, part{
				name: fmt.Sprintf("%s%010d", partMark, revision.Number), message: &pb.ProjectRecord{Revisions: r.Revisions[n : n+1]},
			})
		}
		return append(parts, part{message: without(r, "revisions")})
	}
	return []part{{message: record}}
}

// hasOrderedVersions reports whether the keys of the versions would be unique and preserve their order. Imported apps give no such
// guarantee.
func hasOrderedVersions(r *pb.AppRecord) bool {
	for n := 1; n < len(r.Versions); n++ {
		if r.Versions[n-1].GetVersion() >= r.Versions[n].GetVersion() {
			return false
		}
	}
	return true
}

func partsOfApp(r *pb.AppRecord) (parts []part) {
	for n, version := range r.Versions {
		fragment := &pb.AppRecord{Versions: r.Versions[n : n+1]}
		if author := r.Authors[version.GetVersion()]; author != "" {
			fragment.Authors = map[string]string{version.GetVersion(): author}
		}
		parts = append(parts, part{partMark + version.GetVersion(), fragment, version})
	}
	byConfiguration := map[string]*pb.AppRecord{}
	for _, image := range r.Images {
		fragment := byConfiguration[image.GetConfiguration()]
		if fragment == nil {
			fragment = &pb.AppRecord{}
			byConfiguration[image.GetConfiguration()] = fragment
			parts = append(parts, part{name: partMark + image.GetConfiguration() + "/images", message: fragment})
		}
		fragment.Images = append(fragment.Images, image)
	}
	return parts
}

// without returns a shallow copy of a message without some fields.
func without(message proto.Message, omitted ...protoreflect.Name) proto.Message {
	rest := message.ProtoReflect().New()
	message.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool { // any order: each field is set once
		if !slices.Contains(omitted, field.Name()) {
			rest.Set(field, value)
		}
		return true
	})
	rest.SetUnknown(message.ProtoReflect().GetUnknown())
	return rest.Interface()
}

// definitionsIn returns the definitions whose files format 2 replaces by digests. A change of this list is a change of the format.
func definitionsIn(message proto.Message) (found []*pb.App) {
	switch m := message.(type) {
	case *pb.App:
		return []*pb.App{m}
	case *pb.AppRecord:
		return m.Versions
	case *pb.DeploymentRecord:
		return m.Before
	case *pb.RunRecord:
		return []*pb.App{m.Definition}
	case *pb.Operation:
		for _, part := range m.Parts {
			for _, target := range part.Targets {
				found = append(found, target.Change.GetApp(), target.Definition)
			}
		}
	}
	return found
}

// contentsIn returns the fields with the contents of the configuration files in a message, except for empty ones.
func contentsIn(message proto.Message) (fields []**string) {
	for _, definition := range definitionsIn(message) {
		for _, volume := range definition.GetContainer().GetVolumes() {
			fields = append(fields, &volume.Content)
		}
		for _, volume := range definition.GetPod().GetVolumes() {
			fields = append(fields, &volume.Content)
		}
	}
	return slices.DeleteFunc(fields, func(field **string) bool { return *field == nil || **field == "" })
}
