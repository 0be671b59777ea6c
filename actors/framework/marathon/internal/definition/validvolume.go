package definition

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/messages/images"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/snapshots"
)

func validateVolumes(p *refusal.Problems, a *pb.App) {
	var paths, external []string
	for i, volume := range a.GetContainer().GetVolumes() {
		at := fmt.Sprintf("/container/volumes(%d)", i)
		to := volume.GetContainerPath()
		if to == "" || slices.Contains(strings.Split(to, "/"), "..") {
			p.Add(at+"/containerPath", "expected a path in the container, not '%s'", to)
		} else if slices.Contains(paths, path.Clean(to)) {
			p.Add(at+"/containerPath", "the path '%s' is already used by another volume", to)
		}
		paths = append(paths, path.Clean(to))
		if mode := volume.GetMode(); !appFile(volume).IsFile() && mode != "RO" && mode != "RW" {
			p.Add(at+"/mode", "expected RO or RW, not '%s'", mode)
		}
		switch {
		case values.CountTrue(volume.HostPath != nil, volume.Persistent != nil, volume.External != nil, volume.Secret != nil, volume.Content != nil || volume.File != nil, volume.Image != nil) != 1:
			p.Add(at, "expected one of hostPath, persistent, external, secret and content")
		case volume.Image != nil:
			if err := images.CheckMount(volume.GetImage(), volume.GetMode()); err != nil {
				p.Report(at+"/image", err)
			}
		case volume.Persistent != nil:
			validatePersistent(p, at, a, volume)
		case volume.Secret != nil && a.Secrets[volume.GetSecret()] == nil:
			p.Add(at+"/secret", "'secrets' doesn't contain '%s'", volume.GetSecret())
		case IsFileSystem(volume):
			validateFileSystem(p, at, a, volume)
		case volume.External != nil:
			validateExternal(p, at+"/external", volume.GetExternal())
			if name := volume.GetExternal().GetName(); slices.Contains(external, name) {
				p.Add(at+"/external/name", "'%s' is listed more than once", name)
			}
			external = append(external, volume.GetExternal().GetName())
		}
	}
	validateExclusive(p, a)
}

// validateExclusive rejects apps if two of their tasks would use the same external volume, and rejects options without
// effect.
func validateExclusive(p *refusal.Problems, a *pb.App) {
	if a.GetRules() < 2 { // Earlier versions accepted such definitions.
		return
	}
	for i, volume := range a.GetContainer().GetVolumes() {
		at := fmt.Sprintf("/container/volumes(%d)", i)
		external := volume.GetExternal()
		if external == nil || IsFileSystem(volume) && external.GetShared() {
			continue
		}
		if a.GetInstances() > 1 && (IsExclusive(volume) || external.GetProvider() == "dvdi") {
			p.Add("/instances", "expected at most 1: the external volume '%s' supports only one instance", external.GetName())
		}
		if external.GetProvider() == "csi" {
			if strings.HasSuffix(accessMode(volume), "READER_ONLY") && volume.GetMode() != "RO" {
				p.Add(at+"/mode", "expected RO: the access mode of the volume is read-only")
			}
			continue
		}
		if a.GetUpgradeStrategy().GetMaximumOverCapacity() > 0 {
			p.Add("/upgradeStrategy/maximumOverCapacity", "expected 0: an instance must end before the next one can use its external volumes")
		}
		if IsFileSystem(volume) {
			continue
		}
		switch a.GetContainer().GetType() {
		case TypeMesos:
			if volume.GetMode() != "RW" {
				p.Add(at+"/mode", "expected RW: containers of type %s always mount external volumes for writing", TypeMesos)
			}
		case TypeDocker:
			if len(external.GetOptions().GetFields()) > 1 || external.Size != nil {
				p.Add(at+"/external", "containers of type %s don't support a size, and no options other than dvdi/driver", TypeDocker)
			}
		}
	}
}

func validateDisk(p *refusal.Problems, at string, disk *pb.PersistentVolume) {
	if disk.GetSize() < 1 && (disk.Name == nil || disk.Size != nil) {
		p.Add(at+"/size", "expected a number of megabytes above 0, not %d", disk.GetSize())
	}
	if !slices.Contains([]string{DiskRoot, DiskPath, DiskMount}, disk.GetType()) {
		p.Add(at+"/type", "expected root, path or mount, not '%s'", disk.GetType())
	}
	if disk.MaxSize != nil && (disk.GetType() != DiskMount || disk.GetMaxSize() < disk.GetSize()) {
		p.Add(at+"/maxSize", "only supported for disks of type mount, and must not be smaller than size")
	}
	for i, texts := range disk.GetConstraints() {
		list := values.TextsOf(texts)
		if len(list) != 3 || list[0] != "path" || list[1] != "LIKE" && list[1] != "UNLIKE" || disk.GetType() == DiskRoot {
			p.Add(fmt.Sprintf("%s/constraints(%d)", at, i), `expected ["path", "LIKE", "…"] or ["path", "UNLIKE", "…"], of a disk of type path or mount`)
		} else if _, err := regexp.Compile(list[2]); err != nil {
			p.Add(fmt.Sprintf("%s/constraints(%d)", at, i), "'%s' is not a valid regular expression", list[2])
		}
	}
}

func validateExternal(p *refusal.Problems, at string, volume *pb.ExternalVolume) {
	if volume.GetName() == "" {
		p.Add(at+"/name", "expected the volume's name")
	}
	switch options := volume.GetOptions().GetFields(); volume.GetProvider() {
	case "dvdi":
		if options["dvdi/driver"].GetStringValue() == "" {
			p.Add(at+"/options", `expected "dvdi/driver" with the name of a volume driver`)
		}
	case "csi":
		if options["pluginName"].GetStringValue() == "" {
			p.Add(at+"/options", "expected 'pluginName' with the name of a CSI plugin")
		}
	default:
		p.Add(at+"/provider", "expected dvdi, csi or mount, not '%s'", volume.GetProvider())
	}
}

// MaxVolumeSize is the largest size in MB that resources represent exactly.
const MaxVolumeSize = 1 << 40

func validatePersistent(p *refusal.Problems, at string, a *pb.App, volume *pb.Volume) {
	disk := volume.GetPersistent()
	switch to := volume.GetContainerPath(); {
	case path.IsAbs(to) && path.Clean(to) == "/":
		p.Add(at+"/containerPath", "a volume can't replace the container's root directory")
	case path.IsAbs(to):
	case strings.Contains(to, "/") || to == ".":
		p.Add(at+"/containerPath", "expected an absolute path, or a name without '/' in the sandbox, not '%s'", to)
	}
	validateDisk(p, at+"/persistent", disk)
	if disk.GetBackup() != nil {
		validateBackup(p, at+"/persistent/backup", disk.Backup)
	}
	if !IsNamed(volume) {
		if disk.GetBackup() != nil {
			p.Add(at+"/persistent/backup", "requires a name: only named volumes have snapshots")
		}
		if volume.GetMode() == "RO" {
			p.Add(at+"/mode", "expected RW: persistent volumes are always writable")
		}
		if disk.Shared != nil {
			p.Add(at+"/persistent/shared", "requires a name: without one, each instance has its own volume")
		}
		if disk.GetSingleWriter() {
			p.Add(at+"/persistent/singleWriter", "requires a name: without one, only the instance writes to its volume")
		}
		return
	}
	name := appid.Volume(a.GetId(), disk.GetName())
	if disk.GetName() == "" {
		p.Add(at+"/persistent/name", "must not be empty")
	} else if err := namedvolume.CheckName(name); err != nil {
		p.Add(at+"/persistent/name", "%v", err)
	}
	if disk.GetSize() > MaxVolumeSize {
		p.Add(at+"/persistent/size", "expected at most %d megabytes, not %d", MaxVolumeSize, disk.GetSize())
	}
	if disk.GetSingleWriter() && (disk.GetShared() || volume.GetMode() == "RO") {
		p.Add(at+"/persistent/singleWriter", "can't be used with 'shared: true' or the mode RO; set it in the one app that writes to the volume")
	}
	if a.GetInstances() > 1 && !disk.GetShared() && a.Members == nil {
		p.Add("/instances", "expected at most 1, because of the volume %s; if several instances can use it at the same time, set its option shared", name)
	}
	if Resident(a) {
		p.Add(at+"/persistent/name", "an app can't have persistent volumes both with and without a name")
	}
}

func validatePodDisk(p *refusal.Problems, at string, disk *pb.PersistentVolume) {
	if disk.Name != nil || disk.Shared != nil || disk.NoCopy != nil || disk.SingleWriter != nil {
		p.Add(at, "pods don't support name, shared, singleWriter and noCopy; use an app")
	}
	if disk.Backup != nil {
		p.Add(at+"/backup", "pods have no snapshots; use an app with a named volume")
	}
}

const maxPauseSeconds = 300

func validateBackup(p *refusal.Problems, at string, backup *pb.VolumeBackup) {
	if backup.Schedule != nil {
		if _, err := snapshots.ParseSchedule(backup.GetSchedule(), "", time.Unix(0, 0)); err != nil {
			p.Add(at+"/schedule", "%v", err)
		}
	}
	if pause := backup.MaxPauseSeconds; pause != nil && (*pause < 1 || *pause > maxPauseSeconds) {
		p.Add(at+"/maxPauseSeconds", "expected 1 to %d, not %d", maxPauseSeconds, *pause)
	}
	if keep := backup.Keep; min(keep.GetHours(), keep.GetDaily(), keep.GetWeekly(), keep.GetMonthly()) < 0 {
		p.Add(at+"/keep", "expected no negative numbers")
	}
}

func validateFileSystem(p *refusal.Problems, at string, a *pb.App, volume *pb.Volume) {
	if !path.IsAbs(volume.GetContainerPath()) {
		p.Add(at+"/containerPath", "expected an absolute path for the provider %s", namedvolume.Provider)
	}
	at += "/external"
	f, options := FileSystemOf(a, volume.External), volume.External.GetOptions().GetFields()
	for _, name := range values.SortedKeys(options) {
		_, isText := options[name].GetKind().(*structpb.Value_StringValue)
		_, isBool := options[name].GetKind().(*structpb.Value_BoolValue)
		if !(isText && slices.Contains([]string{"type", "device", "o", "subpath", "passwordSecret"}, name) || isBool && name == "noCopy") {
			p.Add(at+"/options/"+name, "expected type, device, o, subpath or passwordSecret with a string, or noCopy with a boolean")
		}
	}
	if f.Name == "" {
		p.Add(at+"/name", "expected the volume's name")
	}
	if f.Type == "" || f.Device == "" {
		p.Add(at+"/options", `expected type and device, such as {"type": "nfs", "device": ":/export", "o": "addr=nas"}`)
	}
	if _, password := namedvolume.CutPassword(f.Options); password != "" {
		p.Add(at+"/options/o", "all who can read the app would see the password; store it as a secret, and name that in passwordSecret")
	}
	if name := options["passwordSecret"].GetStringValue(); f.Password != nil && a.Secrets[name] == nil {
		p.Add(at+"/options/passwordSecret", "'secrets' doesn't contain '%s'", name)
	}
	if path.IsAbs(f.Subpath) || slices.Contains(strings.Split(f.Subpath, "/"), "..") {
		p.Add(at+"/options/subpath", "expected a relative path in the file system, not '%s'", f.Subpath)
	}
	if volume.External.Size != nil {
		p.Add(at+"/size", "not supported by the provider %s", namedvolume.Provider)
	}
}

func validateAnonymousVolumes(p *refusal.Problems, a *pb.App) {
	const label = "/labels/" + pb.AnonymousVolumesLabel
	for _, at := range AnonymousPaths(a) {
		if a.GetContainer().GetDocker() == nil {
			p.Add(label, "requires a container with an image")
			return
		}
		if !path.IsAbs(at) || at == "/" || at != path.Clean(at) {
			p.Add(label, "expected absolute paths that are separated by colons, such as /data:/var/log, not '%s'", at)
		} else if err := namedvolume.CheckName(appid.Volume(a.GetId(), namedvolume.AnonymousName(a.GetId(), at))); err != nil {
			p.Add(label, "%v", err)
		}
	}
}
