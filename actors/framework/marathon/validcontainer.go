package marathon

import (
	"fmt"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

func validateContainer(p *problems, a *pb.App) {
	container := a.GetContainer()
	if container == nil {
		return
	}
	const at = "/container"
	docker := container.GetDocker()
	if docker != nil && strings.TrimSpace(docker.GetImage()) == "" {
		p.add(at+"/docker/image", "expected the name of an image, such as nginx:1.27")
	}
	if docker.GetCredential() != nil {
		p.add(at+"/docker/credential", "is no longer supported; use pullConfig with a secret")
	}
	pull := docker.GetPullConfig()
	if pull != nil && a.Secrets[pull.GetSecret()] == nil {
		p.add(at+"/docker/pullConfig/secret", "'secrets' doesn't contain '%s'", pull.GetSecret())
	}
	switch container.GetType() {
	case typeMesos:
		if len(docker.GetParameters()) > 0 {
			p.add(at+"/docker/parameters", "only supported for containers of type %s", typeDocker)
		}
	case typeDocker:
		if docker == nil {
			p.add(at+"/docker", "a container of type %s needs an image", typeDocker)
		}
	default:
		p.add(at+"/type", "expected %s or %s, not '%s'", typeMesos, typeDocker, container.GetType())
	}
	validateLinuxInfo(p, at+"/linuxInfo", container.LinuxInfo)
}

func validateLinuxInfo(p *problems, at string, info *pb.LinuxInfo) {
	switch ipc := info.GetIpcInfo(); {
	case ipc == nil:
	case ipc.GetMode() != "SHARE_PARENT" && ipc.GetMode() != "PRIVATE":
		p.add(at+"/ipcInfo/mode", "expected SHARE_PARENT or PRIVATE, not '%s'", ipc.GetMode())
	case ipc.GetMode() == "SHARE_PARENT" && ipc.ShmSize != nil:
		p.add(at+"/ipcInfo/shmSize", "can't be set with mode SHARE_PARENT")
	}
	if seccomp := info.GetSeccomp(); seccomp != nil && seccomp.GetUnconfined() == (seccomp.GetProfileName() != "") {
		p.add(at+"/seccomp", "expected either a profileName, or unconfined true")
	}
}

func validateVolumes(p *problems, a *pb.App) {
	var paths, external []string
	for i, volume := range a.GetContainer().GetVolumes() {
		at := fmt.Sprintf("/container/volumes(%d)", i)
		to := volume.GetContainerPath()
		if to == "" || slices.Contains(strings.Split(to, "/"), "..") {
			p.add(at+"/containerPath", "expected a path in the container, not '%s'", to)
		} else if slices.Contains(paths, path.Clean(to)) {
			p.add(at+"/containerPath", "the path '%s' is already used by another volume", to)
		}
		paths = append(paths, path.Clean(to))
		if mode := volume.GetMode(); !appFile(volume).IsFile() && mode != "RO" && mode != "RW" {
			p.add(at+"/mode", "expected RO or RW, not '%s'", mode)
		}
		switch {
		case countTrue(volume.HostPath != nil, volume.Persistent != nil, volume.External != nil, volume.Secret != nil, volume.Content != nil || volume.File != nil) != 1:
			p.add(at, "expected one of hostPath, persistent, external, secret and content")
		case volume.Persistent != nil:
			validatePersistent(p, at, a, volume)
		case volume.Secret != nil && a.Secrets[volume.GetSecret()] == nil:
			p.add(at+"/secret", "'secrets' doesn't contain '%s'", volume.GetSecret())
		case isFileSystem(volume):
			validateFileSystem(p, at, a, volume)
		case volume.External != nil:
			validateExternal(p, at+"/external", volume.GetExternal())
			if name := volume.GetExternal().GetName(); slices.Contains(external, name) {
				p.add(at+"/external/name", "'%s' is listed more than once", name)
			}
			external = append(external, volume.GetExternal().GetName())
		}
	}
	validateExclusive(p, a)
}

// validateExclusive rejects apps if two of their tasks would use the same external volume, and rejects options without
// effect.
func validateExclusive(p *problems, a *pb.App) {
	if a.GetRules() < 2 { // Earlier versions accepted such definitions.
		return
	}
	for i, volume := range a.GetContainer().GetVolumes() {
		at := fmt.Sprintf("/container/volumes(%d)", i)
		external := volume.GetExternal()
		if external == nil || isFileSystem(volume) && external.GetShared() {
			continue
		}
		if a.GetInstances() > 1 && (isExclusive(volume) || external.GetProvider() == "dvdi") {
			p.add("/instances", "expected at most 1: the external volume '%s' supports only one instance", external.GetName())
		}
		if external.GetProvider() == "csi" {
			if strings.HasSuffix(accessMode(volume), "READER_ONLY") && volume.GetMode() != "RO" {
				p.add(at+"/mode", "expected RO: the access mode of the volume is read-only")
			}
			continue
		}
		if a.GetUpgradeStrategy().GetMaximumOverCapacity() > 0 {
			p.add("/upgradeStrategy/maximumOverCapacity", "expected 0: an instance must end before the next one can use its external volumes")
		}
		if isFileSystem(volume) {
			continue
		}
		switch a.GetContainer().GetType() {
		case typeMesos:
			if volume.GetMode() != "RW" {
				p.add(at+"/mode", "expected RW: containers of type %s always mount external volumes for writing", typeMesos)
			}
		case typeDocker:
			if len(external.GetOptions().GetFields()) > 1 || external.Size != nil {
				p.add(at+"/external", "containers of type %s don't support a size, and no options other than dvdi/driver", typeDocker)
			}
		}
	}
}

// checkExclusive rejects external volumes that another app already uses.
func (m *Marathon) checkExclusive(p *problems, changes []change) {
	if !slices.ContainsFunc(changes, func(c change) bool { return exclusive(c.after) }) {
		return
	}
	owners, changed := map[string][]string{}, map[string]bool{} // by provider and name
	note := func(a *pb.App) {
		for _, volume := range a.GetContainer().GetVolumes() {
			if isExclusive(volume) && !isFileSystem(volume) {
				name := volume.External.GetProvider() + " " + volume.External.GetName()
				owners[name] = append(owners[name], a.GetId())
			}
		}
	}
	for _, c := range changes {
		changed[c.id] = true
		note(c.after)
	}
	for _, a := range m.apps {
		if !changed[a.id()] {
			note(a.definition())
		}
	}
	for _, c := range changes {
		if c.after.GetRules() < 2 {
			continue
		}
		for i, volume := range c.after.GetContainer().GetVolumes() {
			if !isExclusive(volume) {
				continue
			}
			name := volume.External.GetName()
			others := slices.DeleteFunc(slices.Clone(owners[volume.External.GetProvider()+" "+name]), func(id string) bool { return id == c.id })
			if len(others) > 0 {
				p.at = c.at
				p.add(fmt.Sprintf("/container/volumes(%d)/external/name", i),
					"Volume name '%s' in %s conflicts with volume(s) of same name in app(s): %s", name, c.id, strings.Join(others, ", "))
			}
		}
	}
}

func validateDisk(p *problems, at string, disk *pb.PersistentVolume) {
	if disk.GetSize() < 1 && (disk.Name == nil || disk.Size != nil) {
		p.add(at+"/size", "expected a number of megabytes above 0, not %d", disk.GetSize())
	}
	if !slices.Contains([]string{diskRoot, diskPath, diskMount}, disk.GetType()) {
		p.add(at+"/type", "expected root, path or mount, not '%s'", disk.GetType())
	}
	if disk.MaxSize != nil && (disk.GetType() != diskMount || disk.GetMaxSize() < disk.GetSize()) {
		p.add(at+"/maxSize", "only supported for disks of type mount, and must not be smaller than size")
	}
	for i, texts := range disk.GetConstraints() {
		list := textsOf(texts)
		if len(list) != 3 || list[0] != "path" || list[1] != "LIKE" && list[1] != "UNLIKE" || disk.GetType() == diskRoot {
			p.add(fmt.Sprintf("%s/constraints(%d)", at, i), `expected ["path", "LIKE", "…"] or ["path", "UNLIKE", "…"], of a disk of type path or mount`)
		} else if _, err := regexp.Compile(list[2]); err != nil {
			p.add(fmt.Sprintf("%s/constraints(%d)", at, i), "'%s' is not a valid regular expression", list[2])
		}
	}
}

func validateExternal(p *problems, at string, volume *pb.ExternalVolume) {
	if volume.GetName() == "" {
		p.add(at+"/name", "expected the volume's name")
	}
	switch options := volume.GetOptions().GetFields(); volume.GetProvider() {
	case "dvdi":
		if options["dvdi/driver"].GetStringValue() == "" {
			p.add(at+"/options", `expected "dvdi/driver" with the name of a volume driver`)
		}
	case "csi":
		if options["pluginName"].GetStringValue() == "" {
			p.add(at+"/options", "expected 'pluginName' with the name of a CSI plugin")
		}
	default:
		p.add(at+"/provider", "expected dvdi, csi or mount, not '%s'", volume.GetProvider())
	}
}

func validateArtifact(p *problems, at string, artifact *pb.Artifact) {
	if _, err := url.Parse(artifact.GetUri()); err != nil || artifact.GetUri() == "" {
		p.add(at+"/uri", "expected a URI")
	}
	if to := artifact.GetDestPath(); path.IsAbs(to) || strings.HasPrefix(path.Clean(to), "..") {
		p.add(at+"/destPath", "expected a path inside the sandbox, not '%s'", to)
	}
}
