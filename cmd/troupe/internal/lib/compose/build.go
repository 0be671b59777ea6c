package compose

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/marathon"
)

// This file converts the key `build` of a service to the field `build` of its app.

// builds reports whether the command runs the build of a service.
func (p *Project) builds(service types.ServiceConfig) bool {
	return service.Image == "" || p.options.BuildAll || service.PullPolicy == types.PullPolicyBuild || slices.Contains(p.existing.Unpublished, service.Image)
}

// formerBuild returns the image that an earlier command has built for the key `image` of a service; empty if there is none.
// As with Compose, the service keeps it, also after it was deleted or renamed.
func (p *Project) formerBuild(service types.ServiceConfig) string {
	stored := p.stored(service.Name)
	if stored == nil {
		return p.existing.Builds[strings.TrimSuffix(service.Image, ":latest")]
	}
	image, _ := cmp.Or(field(stored, "container", "docker", "image"), field(stored, "container", "image")).(string)
	label, _ := field(stored, "labels", marathon.BuiltImageLabel).(string)
	if name := cmp.Or(label, variableOf(stored, marathon.BuiltImageLabel)); name == "" || name != service.Image || !images.IsPushed(image) {
		return ""
	}
	return image
}

// localNames returns the tags that Compose gives to the build of a service.
func (p *Project) localNames(service types.ServiceConfig) []string {
	name := cmp.Or(service.Image, strings.ToLower(p.model.Name+"-"+service.Name))
	if strings.Contains(name, "@") || service.Image == "" && images.CheckRepository(name) != nil {
		return service.Build.Tags
	}
	return append([]string{name}, service.Build.Tags...)
}

// builderOf returns the service whose build gives a service its image: itself, or the one that builds an image of that name.
func (p *Project) builderOf(service types.ServiceConfig) (builder types.ServiceConfig, found bool) {
	for _, name := range append([]string{service.Name}, p.relations.imageBuilders[withoutLatest(service.Image)]...) {
		other := p.model.Services[name]
		if other.Build != nil && (p.builds(other) || other.PullPolicy != types.PullPolicyAlways && p.formerBuild(other) != "") {
			return other, true
		}
	}
	return builder, false
}

// hasImage reports whether a service names or builds an image.
func hasImage(service types.ServiceConfig) bool { return service.Image != "" || service.Build != nil }

func (s *composeService) setBuild() {
	builder, isBuilt := s.builderOf(s.ServiceConfig)
	if !isBuilt {
		if s.unbuilt = s.Build != nil; s.unbuilt {
			s.remark("build", "the image %s is pulled, not built; `troupe apply --build` builds it", s.Image)
		}
		return
	}
	s.PullPolicy = "" // A digest needs no lookup.
	if builder.Image != "" {
		s.setLabel(marathon.BuiltImageLabel, s.Image)
	}
	if !s.builds(builder) {
		s.docker["image"] = cmp.Or(s.formerBuild(s.ServiceConfig), s.formerBuild(builder))
		if s.Build != nil {
			s.remark("build", "keeps the image that was built earlier; `troupe apply --build` builds it again, and `pull_policy: always` pulls %s", s.Image)
		}
		return
	}
	if s.Build != nil && slices.Contains(s.existing.Unpublished, s.Image) {
		s.remark("build", "the image %s is built, because its registry doesn't provide it; `troupe apply --build` builds it again later", s.Image)
	}
	config, fields := builder.Build, object{}
	context, platform := config.Context, builder.Platform
	if relative, err := filepath.Rel(s.folder, context); err == nil {
		context = filepath.ToSlash(relative)
	}
	if platform == "" && len(config.Platforms) == 1 { // Of several, that of the agents is built.
		platform = config.Platforms[0]
	}
	for name, value := range map[string]string{
		"context": context, "dockerfile": config.Dockerfile, "dockerfileInline": config.DockerfileInline, "target": config.Target, "platform": platform,
	} {
		if value != "" && (name != "dockerfile" || value != "Dockerfile") {
			fields[name] = value
		}
	}
	args := object{}
	for name, value := range config.Args {
		if value != nil {
			args[name], fields["args"] = *value, args
		}
	}
	for _, option := range s.buildOptions(config) {
		add(fields, "options", option)
	}
	delete(s.docker, "image")
	s.docker["build"], s.buildNames = fields, s.localNames(builder)
}

// buildOptions returns the flags of `docker build` for the less common keys.
func (s *composeService) buildOptions(config *types.BuildConfig) (options []string) {
	option := func(name string, values ...string) {
		for _, value := range values {
			if value != "" {
				options = append(options, "--"+name+"="+value)
			}
		}
	}
	option("network", config.Network)
	option("cache-from", config.CacheFrom...)
	option("cache-to", config.CacheTo...)
	option("no-cache-filter", config.NoCacheFilter...)
	option("allow", config.Entitlements...)
	option("tag", config.Tags...)
	option("add-host", slices.Sorted(slices.Values(config.ExtraHosts.AsList(":")))...)
	if config.NoCache {
		option("no-cache", "true")
	}
	if config.Pull {
		option("pull", "true")
	}
	if config.Privileged {
		option("allow", "security.insecure")
	}
	if config.ShmSize > 0 {
		option("shm-size", fmt.Sprint(int64(config.ShmSize)))
	}
	for _, name := range sortedKeys(config.Labels) {
		option("label", name+"="+config.Labels[name])
	}
	option("ulimit", ulimitOptions(config.Ulimits)...)
	for _, key := range config.SSH {
		option("ssh", strings.TrimSuffix(key.ID+"="+key.Path, "="))
	}
	for _, name := range sortedKeys(config.AdditionalContexts) {
		if context := config.AdditionalContexts[name]; strings.HasPrefix(context, types.ServicePrefix) {
			s.without("build.additional_contexts", "the context %s has no equivalent; use a stage of one Dockerfile, with target", context)
		} else {
			option("build-context", name+"="+context)
		}
	}
	for _, used := range config.Secrets {
		switch secret, id := s.model.Secrets[used.Source], "id="+cmp.Or(used.Target, used.Source); {
		case secret.File != "":
			option("secret", id+",src="+secret.File)
		case secret.Environment != "":
			option("secret", id+",env="+secret.Environment)
			if value, isSet := s.model.Environment[secret.Environment]; isSet { // It can come from .env.
				s.buildEnvironment = append(s.buildEnvironment, secret.Environment+"="+value)
			}
		default:
			s.invalid("build.secrets", "the secret %s needs file or environment, because the build runs on this computer", used.Source)
		}
	}
	return options
}

func ulimitOptions(limits map[string]*types.UlimitsConfig) (values []string) {
	for _, name := range sortedKeys(limits) {
		limit := limits[name]
		values = append(values, fmt.Sprintf("%s=%d:%d", name, cmp.Or(limit.Single, limit.Soft), cmp.Or(limit.Single, limit.Hard)))
	}
	return values
}

// awaitsBuild reports whether the image of an app hasn't been built yet. In a plan, such an image has a provisional name.
func (p *Project) awaitsBuild(one App) bool {
	return slices.Contains(p.pendingImages, imageIn(one.Fields))
}
