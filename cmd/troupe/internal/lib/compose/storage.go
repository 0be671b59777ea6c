package compose

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file converts the volumes, configuration files and secrets of a service. Paths of the project don't exist on the
// agents, so they become part of the definition, or fill named volumes; see content.go.

func (s *composeService) setVolumes() {
	for i, volume := range s.Volumes {
		key := fmt.Sprint("volumes.", i)
		if misread := misreadAsDrive(volume); misread != "" {
			report := s.refuse
			if s.existing.Apps[s.idOf(s.Name)] != nil && !isScheduled(s.ServiceConfig) { // Earlier versions have accepted it, and its scripts must keep working.
				report = s.note
			}
			report(s.placeOf(key), "%s doesn't get the volume %s, because Compose reads %s as a path of Windows; give the volume a longer name",
				s.idOf(s.Name), misread[:1], misread)
		}
		volume.Target = path.Join("/", volume.Target)
		switch {
		case volume.Type == types.VolumeTypeTmpfs:
			s.parameter("tmpfs", volume.Target+tmpfsOptions(cmp.Or(volume.Tmpfs, &types.ServiceVolumeTmpfs{})))
		case volume.Type == types.VolumeTypeVolume && volume.Source == "": // See anonymous.go.
			if s.ReadOnly { // With several instances, it has no volume.
				s.parameter("tmpfs", volume.Target+":exec")
			}
		case volume.Type == types.VolumeTypeVolume:
			s.mountVolume(key, volume)
		case volume.Type != types.VolumeTypeBind:
			s.without(key, "a volume of the type %s has no equivalent", volume.Type)
		case s.isOfProject(s.ServiceConfig, i):
			s.mountProjectPath(key, volume, s.sourceOf(s.ServiceConfig, i))
		default:
			s.mountHostPath(key, volume)
		}
	}
}

// misreadAsDrive returns the NAME:PATH of a mount whose volume has a name of one letter; otherwise it is empty. The loader reads d:/data as
// an anonymous volume, and d:/data:ro as a folder that is mounted at ro.
func misreadAsDrive(volume types.ServiceVolumeConfig) string {
	if written := cmp.Or(volume.Source, volume.Target); strings.Index(written, ":/") == 1 && !path.IsAbs(volume.Target) {
		return written
	}
	return ""
}

func tmpfsOptions(of *types.ServiceVolumeTmpfs) string {
	var options []string
	if of.Size > 0 {
		options = append(options, fmt.Sprint("size=", int64(of.Size)))
	}
	if of.Mode != 0 {
		options = append(options, fmt.Sprintf("mode=%o", of.Mode))
	}
	return strings.TrimSuffix(":"+strings.Join(options, ","), ":")
}

// mount adds a volume at the target of a mount, with the fields for its source.
func (s *composeService) mount(at types.ServiceVolumeConfig, fields object) {
	fields["containerPath"], fields["mode"] = at.Target, "RW"
	if at.ReadOnly {
		fields["mode"] = "RO"
	}
	volumes := listAt(s.container, "volumes") // It must not cover those below it.
	first := slices.IndexFunc(volumes, func(other any) bool {
		return strings.HasPrefix(fmt.Sprint(field(other, "containerPath")), at.Target+"/")
	})
	if first < 0 {
		first = len(volumes)
	}
	s.container["volumes"] = slices.Insert(volumes, first, any(fields))
}

// isOfProject reports whether a service's nth volume is a path on this machine instead of one on the agent: a relative
// one, or one in the project's folder, such as $PWD/data.
func (p *Project) isOfProject(service types.ServiceConfig, n int) bool {
	volume, written := service.Volumes[n], p.written.Services[service.Name].Volumes
	if inactive, found := p.written.DisabledServices[service.Name]; found {
		written = inactive.Volumes
	}
	if volume.Type != types.VolumeTypeBind {
		return false
	}
	_, isInside := below(p.folder, volume.Source)
	return n < len(written) && !path.IsAbs(filepath.ToSlash(written[n].Source)) || isInside && filepath.Dir(p.folder) != p.folder
}

// below returns a path relative to a folder, if it is the folder or in it.
func below(folder, path string) (rest string, isInside bool) {
	rest, err := filepath.Rel(folder, path)
	return filepath.ToSlash(rest), err == nil && filepath.IsLocal(rest)
}

func (s *composeService) mountHostPath(key string, volume types.ServiceVolumeConfig) {
	if volume.Bind != nil && strings.Contains(volume.Bind.Propagation, "shared") {
		s.without(key, "the propagation %s has no equivalent", volume.Bind.Propagation)
	}
	switch {
	case path.Base(volume.Source) == "docker.sock":
		s.remark(key, "Docker's socket doesn't show the containers of Troupe, and exists only on hosts with Docker")
	case !volume.ReadOnly:
		s.exclusive = true
	}
	s.mount(volume, object{"hostPath": volume.Source})
}

func (s *composeService) mountVolume(key string, volume types.ServiceVolumeConfig) {
	config, options := s.model.Volumes[volume.Source], cmp.Or(volume.Volume, &types.ServiceVolumeVolume{})
	name := s.volumeNames[volumeSource{volume: volume.Source}]
	defer func() { s.setVolumeExtension(volume.Source, name) }()
	switch driver := config.DriverOpts; {
	case bool(config.External):
		name = "/" + ValidName(cmp.Or(config.Name, volume.Source))
		s.external[name] = s.place("volumes." + volume.Source)
	case config.Driver != "" && config.Driver != "local":
		s.refuse(s.place("volumes."+volume.Source+".driver"), "volume %s: the driver %s has no equivalent; an app can use it as an external volume",
			volume.Source, config.Driver)
		return
	case len(driver) == 0:
		if s.fixedName(volume.Source) != "" {
			s.note(s.place("volumes."+volume.Source+".name"), "volume %s is %s, whatever its name; only an external volume is the same in all projects",
				volume.Source, appid.Under(s.Group, name))
		}
		if s.mayBeOfRival(volume.Source) {
			s.note(s.place("volumes."+volume.Source), "volume %s gets the existing %s, which no app writes to; its data may be from a volume or "+
				"folder with a similar name. To start without that data, rename the volume", volume.Source, appid.Under(s.Group, name))
		}
	case slices.ContainsFunc(sortedKeys(driver), func(option string) bool { return option != "type" && option != "device" && option != "o" }):
		s.refuse(s.place("volumes."+volume.Source+".driver_opts"), "volume %s: of the driver_opts, only type, device and o have an equivalent", volume.Source)
		return
	case driver["type"] == "tmpfs" && s.mountsOf(volume.Source) > 1:
		s.note(s.place("volumes."+volume.Source+".driver_opts"), "volume %s is on disk and keeps its files, because containers can't share a tmpfs", volume.Source)
	case driver["type"] == "tmpfs":
		flags := "exec," + driver["o"]
		if volume.ReadOnly {
			flags += ",ro"
		}
		s.parameter("tmpfs", strings.TrimSuffix(volume.Target+":"+flags, ","))
		return
	case isBind(driver):
		volume.Source = path.Join(driver["device"], options.Subpath)
		if _, isInside := below(s.folder, volume.Source); !isInside {
			s.mountHostPath(key, volume)
			return
		}
		s.fill(key, name, driver["device"], volume)
	default:
		s.mountFileSystem(key, volume, driver, options)
		return
	}
	s.mountNamed(volume, name, options.Subpath, options.NoCopy)
}

// isBind reports whether the driver_opts of a volume mount a path of the host.
func isBind(driver types.Options) bool {
	return slices.ContainsFunc(strings.Split(driver["o"], ","), func(option string) bool { return option == "bind" || option == "rbind" })
}

// mountsOf returns how often the containers of the project mount a volume.
func (p *Project) mountsOf(name string) (count int) {
	for _, service := range p.model.Services {
		for _, volume := range service.Volumes {
			if volume.Type == types.VolumeTypeVolume && volume.Source == name {
				count += service.GetScale()
			}
		}
	}
	return count
}

// mountFileSystem adds a volume that the agent mounts with the driver_opts. A password in them becomes a secret.
func (s *composeService) mountFileSystem(key string, volume types.ServiceVolumeConfig, driver types.Options, given *types.ServiceVolumeVolume) {
	if driver["type"] == "" || driver["device"] == "" {
		s.invalid(key, "the driver_opts of the volume %s need a type and a device", volume.Source)
		return
	}
	options := object{"type": driver["type"], "device": driver["device"]}
	others, password := namedvolume.CutPassword(driver["o"])
	if others != "" {
		options["o"] = others
	}
	if password != "" {
		name := "volume-" + ValidName(volume.Source) + "-password"
		source := path.Join(s.Group, name)[1:]
		options["passwordSecret"], s.SecretValues[source] = name, []byte(password)
		s.addSecret(name, source)
	}
	if given.Subpath != "" {
		options["subpath"] = path.Clean(given.Subpath)
	}
	if given.NoCopy {
		options["noCopy"] = true
	}
	if strings.HasPrefix(driver["device"], "/dev/") || driver["type"] == "overlay" {
		s.remark(key, "the volume %s is on the host that runs the service; with several hosts, use deploy.placement", volume.Source)
	}
	s.exclusive = s.exclusive || !volume.ReadOnly
	s.mount(volume, object{"external": object{
		"provider": namedvolume.Provider, "name": appid.Under(s.Group, ValidName(volume.Source)), "options": options,
		"shared": volume.ReadOnly || s.GetScale() > 1 || isGlobal(s.ServiceConfig),
	}})
}

// addSecret makes a secret of the cluster available to the app under a name.
func (s *composeService) addSecret(name, source string) {
	if s.app["secrets"] == nil {
		s.app["secrets"] = object{}
	}
	s.app["secrets"].(object)[name] = object{"source": source}
}

// wholeVolumePrefix begins the name in the sandbox of a volume whose folders are mounted.
const wholeVolumePrefix = "volume-"

// mountNamed mounts a named volume, or a folder in it.
func (s *composeService) mountNamed(at types.ServiceVolumeConfig, name, subpath string, noCopy bool) {
	persistent := object{"name": name}
	if s.options.VolumeSize > 0 && !path.IsAbs(name) {
		persistent["size"] = s.options.VolumeSize
	}
	if s.GetScale() > 1 {
		persistent["shared"] = true
	}
	if subpath = path.Clean(subpath); subpath == "." {
		if noCopy {
			persistent["noCopy"] = true
		}
		s.mount(at, object{"persistent": persistent})
		return
	}
	whole := wholeVolumePrefix + path.Base(name)
	volumes, _ := s.container["volumes"].([]any)
	if !slices.ContainsFunc(volumes, func(other any) bool { return other.(object)["containerPath"] == whole }) {
		s.mount(types.ServiceVolumeConfig{Target: whole}, object{"persistent": persistent})
	}
	s.mount(at, object{"hostPath": path.Join(whole, subpath)})
}

// fill notes the folder whose files a new volume gets, or its only file. A folder that can't be read may have files.
func (s *composeService) fill(key, name, folder string, at types.ServiceVolumeConfig) {
	name = appid.Under(s.Group, name)
	s.useFolder(name, folder, at)
	entries, err := os.ReadDir(folder) // It fails for a file.
	if len(entries) == 0 && (err == nil || errors.Is(err, fs.ErrNotExist)) {
		s.remark(key, "%s becomes the volume %s%s", s.relative(folder), name, s.explainVolume(folder))
		return
	}
	s.folders[name] = folder
	if !s.options.Importing && !at.ReadOnly && !isFolder(folder) {
		s.remark(key, "%s becomes the volume %s, because the service can write to it; if it only reads the file, add :ro", s.relative(folder), name)
		return
	}
	if !s.options.Importing {
		s.remark(key, "%s becomes the volume %s, which is filled from it once; later changes of it have no effect%s", s.relative(folder), name, s.explainVolume(folder))
		return
	}
	s.remark(key, "%s becomes the volume %s; before the first apply, fill it with: %s | troupe volume restore %[2]s -", s.relative(folder), name, packCommand(folder))
}

// relative returns a path as the files of Troupe and Compose write it.
func (p *Project) relative(absolute string) string {
	rest, err := filepath.Rel(p.folder, absolute)
	switch {
	case err != nil:
		return absolute
	case rest == "." || strings.HasPrefix(rest, ".."):
		return filepath.ToSlash(rest)
	}
	return "./" + filepath.ToSlash(rest)
}

// mountProjectPath mounts a file or folder of the project. source is the path whose volume contains it, if any.
func (s *composeService) mountProjectPath(key string, volume types.ServiceVolumeConfig, source volumeSource) {
	info, err := os.Stat(volume.Source)
	if errors.Is(err, fs.ErrNotExist) && s.hasStoredFiles(volume.Target) {
		s.invalid(key, "%s doesn't exist, so an empty folder would replace the files at %s; restore it, or remove the mount",
			s.relative(volume.Source), volume.Target)
		return
	}
	isFile := err == nil && !info.IsDir()
	_, isInside := below(s.folder, volume.Source)
	if _, hasProject := below(volume.Source, s.folder); path.IsAbs(volume.Source) && !isInside && !hasProject && (!isFile || source.path != "") {
		s.note(s.documents[0].Path, "%s is outside the project's folder, but the project gets its own copy; to share these files with other projects, "+
			"mount an external volume in each of them instead", s.relative(volume.Source))
	}
	if source.path == "" || isFile && source.path == volume.Source {
		s.warnOfCopy(volume, source)
	}
	if source.path != "" {
		subpath, _ := below(source.path, volume.Source)
		if isFile && subpath == "." {
			subpath = info.Name()
		}
		s.fill(key, s.volumeNames[source], source.path, volume)
		s.mountNamed(volume, s.volumeNames[source], subpath, false)
		return
	}
	switch {
	case s.kindOf(volume.Source).isContent && s.needsImage(volume):
		s.mountImage(key, volume.Source, volume.Target)
		return
	case !isFile:
		s.parameter("tmpfs", volume.Target+":mode=755,size=64k") // It hides the files of the image, like a mounted folder.
		for _, empty := range emptyFolders(volume.Source) {
			if target := path.Join(volume.Target, empty); !s.isCovered(target, volume.Target) {
				s.parameter("tmpfs", target+":mode=755,size=64k")
			}
		}
	case !volume.ReadOnly:
		s.remark(key, "%s is mounted read-only, as a configuration file", s.relative(volume.Source))
	}
	s.mountCopies(key, volume.Source, volume.Target, volume.Target)
}

// hasStoredFiles reports whether the service in the cluster has content at or below a path, which no other mount has.
func (s *composeService) hasStoredFiles(target string) bool {
	return slices.ContainsFunc(listAt(s.stored(s.Name), "container", "volumes"), func(volume any) bool {
		at, _ := field(volume, "containerPath").(string)
		return hasContent(volume) && strings.HasPrefix(at+"/", path.Clean(target)+"/") && !s.isCovered(at, target) &&
			!slices.ContainsFunc(s.Configs, func(config types.ServiceConfigObjConfig) bool { return config.Target == at })
	})
}

// mountCopies adds a file or folder in the mount at root as configuration files, except the parts that other mounts cover.
func (s *composeService) mountCopies(key, source, target, root string) {
	if s.isCovered(target, root) {
		return
	}
	hasParts := slices.ContainsFunc(s.mountTargets(), func(other string) bool {
		rest, isInside := strings.CutPrefix(other, target+"/")
		return isInside && s.checkFiles(filepath.Join(source, rest)) == nil
	})
	for i, other := range s.Volumes {
		if rest, isInside := below(source, other.Source); isInside && path.Join("/", other.Target) == path.Join(target, rest) && s.sourceOf(s.ServiceConfig, i).path != "" {
			if rest == "." {
				return
			}
			hasParts = hasParts || exists(other.Source)
		}
	}
	if !hasParts {
		s.notePrivateCopies(key, source)
		s.mountFile(key, source, target, nil)
		return
	}
	entries, _ := os.ReadDir(source) // sourceOf has read all files, so checkFiles fails only for a folder without any.
	for _, entry := range entries {
		if file := filepath.Join(source, entry.Name()); s.checkFiles(file) == nil {
			s.mountCopies(key, file, path.Join(target, entry.Name()), root)
		}
	}
}

// mountTargets returns the paths of the service's volumes and tmpfs.
func (s *composeService) mountTargets() (targets []string) {
	for _, volume := range s.Volumes {
		targets = append(targets, path.Join("/", volume.Target))
	}
	for _, tmpfs := range s.Tmpfs {
		targets = append(targets, path.Join("/", strings.Split(tmpfs, ":")[0]))
	}
	return targets
}

// isCovered reports whether a path in a mounted folder belongs to another volume or tmpfs of the service.
func (s *composeService) isCovered(target, folder string) bool {
	return slices.ContainsFunc(s.mountTargets(), func(other string) bool { return len(other) > len(folder) && strings.HasPrefix(target+"/", other+"/") })
}

// mountFile adds a configuration file, or all files in a folder.
func (s *composeService) mountFile(key, source, target string, access object) {
	if err := s.checkFiles(source); err != nil {
		s.without(key, "%v", err)
		return
	}
	s.mountReadOnly(target, access, object{"file": s.relative(source)})
}

// mountReadOnly adds a file with the fields for its source and its access.
func (s *composeService) mountReadOnly(target string, access, source object) {
	source["containerPath"] = target
	maps.Copy(source, access)
	add(s.container, "volumes", source)
}

// readableByAll is the default mode of configs and secrets.
const readableByAll = "0444"

// accessOf returns the fields for the mode and the owner of a config or secret. As with Docker, a missing user or group is root.
func (s *composeService) accessOf(key string, reference types.FileReferenceConfig) object {
	access := object{"permissions": readableByAll}
	if reference.Mode != nil {
		access["permissions"] = fmt.Sprintf("%04o", uint32(*reference.Mode)&0o555)
	}
	if reference.UID != "" || reference.GID != "" {
		owner := cmp.Or(reference.UID, "0") + ":" + cmp.Or(reference.GID, "0")
		if _, err := secrets.ParseOwner(owner); err != nil {
			s.invalid(key, "expected numbers for uid and gid, not %s", owner)
		}
		access["owner"] = owner
	}
	return access
}

// setFiles converts configs and secrets.
func (s *composeService) setFiles() {
	for i, reference := range s.Configs {
		config, target := s.model.Configs[reference.Source], path.Join("/", cmp.Or(reference.Target, reference.Source))
		if access := s.accessOf(fmt.Sprint("configs.", i), types.FileReferenceConfig(reference)); config.File != "" {
			s.mountConfig(fmt.Sprint("configs.", i), config.File, target, access)
		} else if _, isSet := s.model.Environment[config.Environment]; config.Environment != "" && !isSet && config.Content == "" {
			s.without(fmt.Sprint("configs.", i), "config %s: the variable %s is not set", reference.Source, config.Environment)
		} else if !config.External {
			s.mountReadOnly(target, access, object{"content": config.Content})
		}
	}
	for i, reference := range s.Secrets {
		access := s.accessOf(fmt.Sprint("secrets.", i), types.FileReferenceConfig(reference))
		if file := s.model.Secrets[reference.Source].File; file != "" && access["owner"] == nil && s.hasOwnedFile(file) {
			s.remark(fmt.Sprint("secrets.", i), "the secret %s doesn't keep the owner and mode of %s; if the program requires them, set uid, gid and mode",
				reference.Source, s.relative(file))
		}
		s.addSecret(reference.Source, s.readSecret(fmt.Sprint("secrets.", i), reference.Source))
		s.mountReadOnly(secretTarget(reference), access, object{"secret": reference.Source})
	}
	s.readDomainSecrets("labels", s.Labels)
	if s.Deploy != nil {
		s.readDomainSecrets("deploy.labels", s.Deploy.Labels)
	}
}

func secretTarget(reference types.ServiceSecretConfig) string {
	target := cmp.Or(reference.Target, reference.Source)
	if path.IsAbs(target) {
		return target
	}
	return path.Join("/run/secrets", target)
}

// readDomainSecrets notes the secrets of the project that labels name for the load balancers. The service doesn't get them.
func (s *composeService) readDomainSecrets(key string, labels types.Labels) {
	for _, source := range sortedKeys(s.model.Secrets) {
		for _, label := range []string{marathon.PasswordLabel, marathon.CertificateLabel} {
			if path.Join("/", labels[label]) == path.Join(s.Group, strings.ToLower(source)) {
				s.readSecret(key, source)
			}
		}
	}
}

// readSecret returns the name of a secret in the cluster, and notes its value unless it is external.
func (s *composeService) readSecret(key, source string) (name string) {
	secret := s.model.Secrets[source]
	if secret.External {
		return path.Join(s.Group, strings.ToLower(cmp.Or(secret.Name, source)))[1:]
	}
	name = path.Join(s.Group, strings.ToLower(source))[1:]
	for _, other := range sortedKeys(s.model.Secrets) {
		if other < source && strings.EqualFold(other, source) {
			s.invalid(key, "the secrets %s and %s would both become %s; rename one", other, source, name)
		}
	}
	value, isSet := s.model.Environment[secret.Environment]
	switch {
	case secret.File != "":
		content, err := document.ReadInput(secret.File, nil)
		if err != nil {
			s.UnreadableSecrets = append(s.UnreadableSecrets, fmt.Errorf("%s: secret %s: %w", s.placeOf(key), source, err))
		}
		s.SecretValues[name] = content
	case isSet:
		s.SecretValues[name] = []byte(value)
	case secret.Content != "": // The loader has found the variable among those of an included file.
		s.SecretValues[name] = []byte(secret.Content)
	default:
		s.UnreadableSecrets = append(s.UnreadableSecrets, fmt.Errorf("%s: secret %s: the variable %s is not set", s.placeOf(key), source, secret.Environment))
	}
	return name
}

// checkFiles returns an error unless a file, or the files in a folder, can be part of a definition.
func (p *Project) checkFiles(path string) error {
	return p.documents[0].CheckFiles(path)
}
