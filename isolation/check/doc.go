// Package check runs the probes of checks and health checks. Each RunCheck message (messages/local/containers.proto)
// runs one probe and returns its raw result. The executor that sent it interprets the result and schedules the next
// probe.
//
//	adapter := check.NewAdapter(containerizer, volumes.Paused) // for AgentConfig.checks_pid
//
// There are three kinds of probes:
//   - COMMAND runs a process in the task's sandbox, as the task's user and with its environment. After a timeout, the
//     whole process group gets SIGTERM, and SIGKILL 3 seconds later. So do background processes that a finished command
//     leaves.
//   - HTTP sends a GET request like `curl -kL`: it doesn't verify certificates, follows redirects and reads the whole
//     body.
//   - TCP opens a connection.
//
// Any number of probes can run at the same time. Each request gets exactly one response.
package check
