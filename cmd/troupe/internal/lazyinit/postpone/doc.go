// Package postpone keeps Go from initializing Compose's loader when a program starts. The loader's library for JSON
// Schema compiles five drafts of the standard in its init function. That takes a quarter of the time of a short command,
// and 1.7 MB in every daemon and executor, although only commands that read a Compose file need it.
//
// Go has no lazy initialization of packages, so this one marks the linker's records for these packages as done, and
// lazyinit.Postponed runs their functions later. It imports nothing else, so that it is initialized before them.
//
// The layout of a record is internal to Go. The build constraint of postpone.go therefore names the versions in which it
// was compared with the type initTask in runtime/proc.go. With later ones, programs only start more slowly. Remove this
// package when github.com/santhosh-tekuri/jsonschema compiles its drafts on demand.
package postpone
