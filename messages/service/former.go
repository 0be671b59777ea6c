package service

import (
	"slices"
	"strings"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// The original Marathon and Chronos declare no kind and publish no references. Nor do the services in backups up to version 0.2.0. Only
// this file derives a kind from a name.

// FormerKind returns the kind that is part of a framework's name; empty if there is none.
func FormerKind(name string) string {
	for _, kind := range kinds {
		if strings.Contains(strings.ToLower(name), kind) {
			return kind
		}
	}
	return ""
}

// IsFormer reports whether only the name of a framework claims a kind.
func IsFormer(info *mesos.FrameworkInfo) bool {
	return ClaimedKind(info) != "" && !slices.ContainsFunc(info.GetLabels().GetLabels(), isKindLabel)
}
