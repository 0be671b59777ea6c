package marathon

import (
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/structpb"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// isFileSystem reports whether a volume is a file system that the agent mounts. Several apps can use it. Unless it is
// shared, only one instance of each does.
func isFileSystem(volume *pb.Volume) bool {
	return volume.GetExternal().GetProvider() == namedvolume.Provider
}

func fileSystemOf(definition *pb.App, external *pb.ExternalVolume) namedvolume.FileSystem {
	options := external.GetOptions().GetFields()
	f := namedvolume.FileSystem{
		Name: external.GetName(), Type: options["type"].GetStringValue(), Device: options["device"].GetStringValue(),
		Options: options["o"].GetStringValue(), Subpath: options["subpath"].GetStringValue(), NoCopy: options["noCopy"].GetBoolValue(),
	}
	if name := options["passwordSecret"]; name != nil {
		f.Password = secret(definition, name.GetStringValue())
	}
	return f
}

func validateFileSystem(p *problems, at string, a *pb.App, volume *pb.Volume) {
	if !path.IsAbs(volume.GetContainerPath()) {
		p.add(at+"/containerPath", "expected an absolute path for the provider %s", namedvolume.Provider)
	}
	at += "/external"
	f, options := fileSystemOf(a, volume.External), volume.External.GetOptions().GetFields()
	for _, name := range sortedKeys(options) {
		_, isText := options[name].GetKind().(*structpb.Value_StringValue)
		_, isBool := options[name].GetKind().(*structpb.Value_BoolValue)
		if !(isText && slices.Contains([]string{"type", "device", "o", "subpath", "passwordSecret"}, name) || isBool && name == "noCopy") {
			p.add(at+"/options/"+name, "expected type, device, o, subpath or passwordSecret with a string, or noCopy with a boolean")
		}
	}
	if f.Name == "" {
		p.add(at+"/name", "expected the volume's name")
	}
	if f.Type == "" || f.Device == "" {
		p.add(at+"/options", `expected type and device, such as {"type": "nfs", "device": ":/export", "o": "addr=nas"}`)
	}
	if _, password := namedvolume.CutPassword(f.Options); password != "" {
		p.add(at+"/options/o", "all who can read the app would see the password; store it as a secret, and name that in passwordSecret")
	}
	if name := options["passwordSecret"].GetStringValue(); f.Password != nil && a.Secrets[name] == nil {
		p.add(at+"/options/passwordSecret", "'secrets' doesn't contain '%s'", name)
	}
	if path.IsAbs(f.Subpath) || slices.Contains(strings.Split(f.Subpath, "/"), "..") {
		p.add(at+"/options/subpath", "expected a relative path in the file system, not '%s'", f.Subpath)
	}
	if volume.External.Size != nil {
		p.add(at+"/size", "not supported by the provider %s", namedvolume.Provider)
	}
}
