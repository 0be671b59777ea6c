// Package definition completes, validates and compares the definitions of apps and pods. It has no state, and knows no other
// apps, instances or agents.
//
//	c := definition.Change{ID: id, Before: stored, Asked: request}
//	c.After = settings.Complete(c, request, role)
//	settings.Validate(problems, c.After)
//	replacesTasks := !definition.SameConfiguration(c.Before, c.After)
//
// Its files are:
//
//	normal.go, defaults.go  the normal form of a request; former.go has the rules of the first releases
//	validation.go           Validate, which calls the checks in the other files valid*.go
//	compare.go, change.go   the differences between two definitions
//	version.go              the definitions in the record of an app
//	member.go, oneoff.go    derived definitions for members, runs and pulls
//
// Each other file reads and completes one part of a definition, such as its ports or volumes.
//
// Invariants:
//   - Complete modifies neither the request nor the stored definition.
//   - A client that sends back a normal form doesn't change the app.
//   - A pod is an App with the field pod. Its other fields are derived from that one.
package definition
