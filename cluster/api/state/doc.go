// Package state writes the JSON of Mesos' older endpoints (/state, /slaves, /tasks, …). It doesn't correspond to
// messages: some names are from the time when agents were called slaves, resources are summed into one object, and many
// fields are missing.
//
// Each function appends one object to dst. Keys have the same order as in Mesos, because users compare responses with
// diff. If the order in Mesos is that of a hash table, it is the order in the recorded responses, and otherwise
// alphabetical. Numbers and strings have the format of package codec.
//
// Source: json() in Mesos' src/common/http.cpp, src/master/readonly_handler.cpp and src/slave/http.cpp.
package state
