package definition

import (
	"net/url"
	"path"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

func validateContainer(p *refusal.Problems, a *pb.App) {
	container := a.GetContainer()
	if container == nil {
		return
	}
	const at = "/container"
	docker := container.GetDocker()
	if docker != nil && strings.TrimSpace(docker.GetImage()) == "" {
		p.Add(at+"/docker/image", "expected the name of an image, such as nginx:1.27")
	}
	if docker.GetCredential() != nil {
		p.Add(at+"/docker/credential", "is no longer supported; use pullConfig with a secret")
	}
	pull := docker.GetPullConfig()
	if pull != nil && a.Secrets[pull.GetSecret()] == nil {
		p.Add(at+"/docker/pullConfig/secret", "'secrets' doesn't contain '%s'", pull.GetSecret())
	}
	switch container.GetType() {
	case TypeMesos:
		if len(docker.GetParameters()) > 0 {
			p.Add(at+"/docker/parameters", "only supported for containers of type %s", TypeDocker)
		}
	case TypeDocker:
		if docker == nil {
			p.Add(at+"/docker", "a container of type %s needs an image", TypeDocker)
		}
	default:
		p.Add(at+"/type", "expected %s or %s, not '%s'", TypeMesos, TypeDocker, container.GetType())
	}
	validateLinuxInfo(p, at+"/linuxInfo", container.LinuxInfo)
}

func validateLinuxInfo(p *refusal.Problems, at string, info *pb.LinuxInfo) {
	switch ipc := info.GetIpcInfo(); {
	case ipc == nil:
	case ipc.GetMode() != "SHARE_PARENT" && ipc.GetMode() != "PRIVATE":
		p.Add(at+"/ipcInfo/mode", "expected SHARE_PARENT or PRIVATE, not '%s'", ipc.GetMode())
	case ipc.GetMode() == "SHARE_PARENT" && ipc.ShmSize != nil:
		p.Add(at+"/ipcInfo/shmSize", "can't be set with mode SHARE_PARENT")
	}
	if seccomp := info.GetSeccomp(); seccomp != nil && seccomp.GetUnconfined() == (seccomp.GetProfileName() != "") {
		p.Add(at+"/seccomp", "expected either a profileName, or unconfined true")
	}
}

func validateArtifact(p *refusal.Problems, at string, artifact *pb.Artifact) {
	if _, err := url.Parse(artifact.GetUri()); err != nil || artifact.GetUri() == "" {
		p.Add(at+"/uri", "expected a URI")
	}
	if to := artifact.GetDestPath(); path.IsAbs(to) || strings.HasPrefix(path.Clean(to), "..") {
		p.Add(at+"/destPath", "expected a path inside the sandbox, not '%s'", to)
	}
}
