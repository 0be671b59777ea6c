package trouble

import (
	"slices"
	"time"
	"unicode/utf8"
)

// Services tracks services that users of a cluster need but that are neither frameworks nor tasks, such as name
// servers, by the names that they report. Without this, nobody would notice their failure. A disconnected service is
// missing until it returns, or until Stopped is called.
type Services struct{ known []*service }

type service struct {
	name    string
	version string
	streams int
	left    time.Time // end of the last stream; only valid without a current one
}

// Missing is a disconnected service, with the time of its disconnection.
type Missing struct {
	Name  string
	Since time.Time
	// Version is the last one that the service reported; empty if there is none.
	Version string
}

const (
	// mostServices limits the number of services, since clients can choose arbitrary names.
	mostServices = 100
	// maxServiceName is the maximum length of a name in bytes, because the registry contains the names.
	maxServiceName = 500
	// serviceRestarts is how long a service can be disconnected, for example during a restart, before this is reported.
	serviceRestarts = 5 * time.Second
)

func (s *Services) find(name string) *service {
	if i := slices.IndexFunc(s.known, func(one *service) bool { return one.name == name }); i >= 0 {
		return s.known[i]
	}
	return nil
}

// Came records a new stream of a service. It returns false if the service has no valid name or there are too many.
func (s *Services) Came(name string) (noted bool) {
	one := s.find(name)
	if one == nil {
		if name == "" || len(name) > maxServiceName || !utf8.ValidString(name) || len(s.known) == mostServices {
			return false
		}
		one = &service{name: name}
		s.known = append(s.known, one)
	}
	one.streams++
	return true
}

// Left records the end of such a stream.
func (s *Services) Left(name string, now time.Time) {
	if one := s.find(name); one != nil {
		one.streams--
		one.left = now
	}
}

// Seen records a message of a service without a stream, which sends the next one before the given time.
func (s *Services) Seen(name string, next time.Time) {
	if s.Came(name) {
		s.Left(name, next)
	}
}

// SetVersion records the version of a known service.
func (s *Services) SetVersion(name, version string) {
	if one := s.find(name); one != nil && len(version) <= maxServiceName && utf8.ValidString(version) {
		one.version = version
	}
}

// Stopped forgets a service that was stopped or removed on purpose.
func (s *Services) Stopped(name string) {
	s.known = slices.DeleteFunc(s.known, func(one *service) bool { return one.name == name })
}

// All returns all known services. Since is only set for missing ones.
func (s *Services) All(now time.Time) (all []Missing) {
	missing := s.Missing(now)
	for _, one := range s.known {
		at := slices.IndexFunc(missing, func(m Missing) bool { return m.Name == one.name })
		if at >= 0 {
			all = append(all, missing[at])
		} else {
			all = append(all, Missing{Name: one.name, Version: one.version})
		}
	}
	return all
}

// Expect adds services that a former leader knew, unless they have connected again. Those that were connected count as
// missing from the given time on.
func (s *Services) Expect(all []Missing, from time.Time) {
	for _, one := range all {
		if s.find(one.Name) == nil && len(s.known) < mostServices {
			left := one.Since
			if left.IsZero() {
				left = from
			}
			s.known = append(s.known, &service{name: one.Name, version: one.Version, left: left})
		}
	}
}

// Incomplete reports whether any service may be missing.
func (s *Services) Incomplete() bool {
	return slices.ContainsFunc(s.known, func(one *service) bool { return one.streams == 0 })
}

// Missing returns the disconnected services, in the order in which they first connected.
func (s *Services) Missing(now time.Time) (missing []Missing) {
	for _, one := range s.known {
		if one.streams == 0 && now.Sub(one.left) >= serviceRestarts {
			missing = append(missing, Missing{one.name, one.left, one.version})
		}
	}
	return missing
}
