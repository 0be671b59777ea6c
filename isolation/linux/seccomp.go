package linux

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/internal/seccomp"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/text"
)

// seccompIsolator is the isolator linux/seccomp.
type seccompIsolator struct {
	container.Defaults
	profiles    *os.Root
	defaultName string
	// last caches the most recent filter of each profile, since most containers have the same capabilities. The keys
	// are profile names, and the values have the type made.
	last *sync.Map
}

// compiled is a compiled filter with its inputs.
type compiled struct {
	text     string
	bounding uint64
	filter   []byte
}

// NewSeccomp creates the isolator linux/seccomp, which filters system calls with profiles in Docker's format.
func NewSeccomp(options Options) (container.Isolator, error) {
	if err := requireRoot(); err != nil {
		return nil, err
	}
	if options.SeccompConfigDir == "" {
		return nil, errors.New("requires --seccomp_config_dir, the folder with profiles")
	}
	profiles, err := os.OpenRoot(options.SeccompConfigDir)
	if err != nil {
		return nil, fmt.Errorf("--seccomp_config_dir: %w", err)
	}
	s := seccompIsolator{profiles: profiles, defaultName: options.SeccompProfileName, last: &sync.Map{}}
	if s.defaultName != "" {
		if _, err := s.load(s.defaultName, allCapabilities); err != nil {
			return nil, fmt.Errorf("--seccomp_profile_name: %w", err)
		}
	}
	return s, nil
}

func (seccompIsolator) Name() string { return "linux/seccomp" }

const allCapabilities = ^uint64(0)

// Shape implements container.Shaper. Profiles depend on the capabilities, which linux/capabilities has already set.
func (s seccompIsolator) Shape(_ context.Context, launch *container.Launch) error {
	name, err := s.choose(launch.Order.GetContainer().GetLinuxInfo().GetSeccomp())
	if name == "" || err != nil {
		return err
	}
	bounding := allCapabilities
	if given := launch.Spec.Rights.Bounding; given != nil {
		bounding = *given
	}
	launch.Spec.Rights.Filter, err = s.load(name, bounding)
	return err
}

// choose returns the name of the container's profile, or "" for none.
func (s seccompIsolator) choose(asked *mesos.SeccompInfo) (string, error) {
	switch {
	case asked == nil:
		return s.defaultName, nil
	case asked.GetUnconfined() && asked.ProfileName != nil:
		return "", errors.New("seccomp: profile_name is set although unconfined is true")
	case asked.GetUnconfined():
		return "", nil
	case asked.GetProfileName() == "":
		return "", errors.New("seccomp: expected profile_name, or unconfined to be true")
	}
	return asked.GetProfileName(), nil
}

func (s seccompIsolator) load(name string, bounding uint64) ([]byte, error) {
	content, err := s.profiles.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("seccomp profile: %w", err)
	}
	if found, ok := s.last.Load(name); ok {
		if last := found.(compiled); last.text == string(content) && last.bounding == bounding {
			return last.filter, nil
		}
	}
	var filter []byte
	profile, err := text.DecodeJSON(content)
	if err == nil {
		filter, err = seccomp.Compile([]byte(profile), bounding)
	}
	if err != nil {
		return nil, fmt.Errorf("seccomp profile %s: %w", name, err)
	}
	s.last.Store(name, compiled{string(content), bounding, filter})
	return filter, nil
}
