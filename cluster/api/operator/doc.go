// Package operator handles POST /api/v1, the operator API of masters and agents. Read calls such as GET_STATE use the
// same views as the older endpoints. Calls that change something are sent to the master's actor (changes.go), or on
// agents to the containerizer (lifecycle.go).
//
// Source: Mesos' docs/operator-http-api.md, src/master/http.cpp and src/slave/http.cpp.
package operator
