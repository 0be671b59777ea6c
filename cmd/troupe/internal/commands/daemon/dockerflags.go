package daemon

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/isolation/docker"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/isolators"
)

// dockerFlags select the containerizers and configure Docker.
type dockerFlags struct {
	containerizers string
	engine         docker.Options
	killOrphans    bool
}

func defineDockerFlags(set *flags.Set) *dockerFlags {
	defer set.Section("Docker")()
	f := &dockerFlags{
		containerizers: "mesos", killOrphans: true,
		engine: docker.Options{Socket: "/var/run/docker.sock", RemoveDelay: 6 * time.Hour},
	}
	set.TextVar(&f.containerizers, "containerizers", "containerizers, comma-separated: mesos, and docker for tasks with a container of type DOCKER")
	set.TextVar(&f.engine.Socket, "docker_socket", "Docker socket, with --containerizers=docker")
	set.DurationVar(&f.engine.RemoveDelay, "docker_remove_delay", "how long to keep stopped Docker containers")
	set.DurationVar(&f.engine.StopTimeout, "docker_stop_timeout", "time between SIGTERM and SIGKILL when the agent stops a container; tasks use their kill policy")
	set.BoolVar(&f.killOrphans, "docker_kill_orphans", "after a restart, stop unknown Docker containers that this agent started")
	return f
}

func (f *dockerFlags) check(set *flags.Set) error {
	return errors.Join(
		set.AllOf("containerizers", "mesos", "docker"),
		when(!filepath.IsAbs(f.socket()), "flag --docker_socket=%s: expected an absolute path", f.engine.Socket),
	)
}

// socket also accepts the format of Docker's own tools.
func (f *dockerFlags) socket() string { return strings.TrimPrefix(f.engine.Socket, "unix://") }

// fill sets the agent's containerizers.
func (f *dockerFlags) fill(options *node.AgentOptions, images image.Options) {
	named := cli.SplitList(f.containerizers)
	if !slices.Contains(named, "docker") {
		return
	}
	engine := f.engine
	engine.Socket, engine.KeepOrphans, engine.Credentials = f.socket(), !f.killOrphans, images.Config
	engine.Registries = append([]string{images.Registry}, images.InsecureRegistries...)
	options.Docker, options.OnlyDocker = &engine, !slices.Contains(named, "mesos")
}

// imageFlags configure container images.
type imageFlags struct {
	images    image.Options
	providers string
}

func defineImageFlags(set *flags.Set, options *node.AgentOptions) *imageFlags {
	defer set.Section("Images")()
	f := &imageFlags{images: image.Options{Registry: "https://registry-1.docker.io"}}
	set.TextVar(&f.providers, "image_providers", "image providers: docker (Docker and OCI); requires --isolation=filesystem/linux,docker/runtime")
	set.TextVar(&f.images.Backend, "image_provisioner_backend", "backend for image layers: overlay or copy (default: overlay if the host supports it)")
	set.TextVar(&f.images.Registry, "docker_registry", "default image registry: URL, or directory with docker save archives or OCI layouts; in HDFS: hdfs://host[:port]/directory")
	set.TextFunc("insecure_registries", "", "registries that can be used without TLS: HOST[:PORT], comma-separated", func(list string) error {
		f.images.InsecureRegistries = strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
		return nil
	})
	set.TextVar(&f.images.Dir, "docker_store_dir", "directory for pulled images (default: images/ in --work_dir)")
	set.TextVar(&f.images.Config, "docker_config", "registry credentials in the format of ~/.docker/config.json, as JSON or file path")
	set.JSONFunc("image_gc_config", `removal of unused images, in JSON: {"image_disk_headroom":0.1,"excluded_images":["alpine:3"]}`,
		flags.Into(&options.ImageGarbage, image.ParseGarbageConfig))
	set.BoolVar(&options.Files.IgnoreRuntime, "docker_ignore_runtime", "ignore the program, environment and working directory of images")
	set.Section("Volumes")
	set.BoolVar(&options.Files.OwnDockerVolumes, "docker_volume_chown", "make the user of a task the owner of its Docker volumes (with docker/volume)")
	set.Section("Images")
	set.TextVar(&options.SandboxDirectory, "sandbox_directory", "path of the sandbox in containers with an image")
	return f
}

// fill sets the agent's options.
func (f *imageFlags) fill(options *node.AgentOptions) {
	if f.providers == "" && !isolators.Has(options.Isolation, "docker/runtime") {
		return
	}
	options.Images = &f.images
	f.images.CredentialFiles = []string{"/etc/troupe/docker.json", "/root/.docker/config.json"}
	f.images.StallTimeout = options.FetcherStallTimeout
}

// check returns an error for invalid values. Without image providers, the other flags have no effect and aren't
// checked.
func (f *imageFlags) check(set *flags.Set, options node.AgentOptions) error {
	if f.providers == "" {
		return nil
	}
	return errors.Join(
		set.AllOf("image_providers", "docker"),
		when(f.images.Backend != "" && f.images.Backend != "overlay" && f.images.Backend != "copy",
			"flag --image_provisioner_backend=%s: expected overlay or copy", f.images.Backend),
		when(!isolators.Has(options.Isolation, "filesystem/linux"), "flag --image_providers requires --isolation=filesystem/linux,docker/runtime"),
		when(!filepath.IsAbs(options.SandboxDirectory), "flag --sandbox_directory=%s: expected an absolute path", options.SandboxDirectory),
	)
}
