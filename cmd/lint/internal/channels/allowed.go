package channels

// allowed contains the files that may open connections, with the reasons.
var allowed = map[string]string{
	// The connections of the actors.
	"cluster/transport/dialer.go": "connects the actors of two nodes",
	"cluster/client/proof.go":     "gets the proof for a connection between the nodes of a framework",
	"cmd/driver/mesh.go":          "finds the address of a framework's node",
	"cmd/node/relay.go":           "passes the calls of containers to daemons that listen on loopback",
	"cluster/transport/tls.go":    "connects to nodes of Mesos, which use libprocess",
	"cluster/client/executor.go":  "carries the calls of an executor over the HTTP API of Mesos",
	"cluster/client/post.go":      "carries the calls of a framework over the HTTP API of Mesos",
	"cluster/client/outbox.go":    "waits for a master to accept connections",
	"cluster/election/group.go":   "detects that the process of a leader has exited",
	"cluster/election/source.go":  "finds the leading master, before a connection exists",
	"cluster/rest/client.go":      "is the HTTP client of the other files",

	// Requests of users that a node passes on.
	"cluster/api/internal/agentapi/client.go":   "passes requests for files and logs to an agent",
	"cluster/api/marathon/traffic.go":           "reads the samples of an app for a client",
	"cluster/api/internal/services/proxy.go":    "passes requests to Marathon, Chronos and other services",
	"cluster/api/internal/terminal/terminal.go": "passes the streams of a terminal to an agent",
	"cluster/client/scheduler.go":               "asks the master why a framework gets no offers",
	"cluster/standby/front.go":                  "passes requests to the leading instance of a service",

	// Bulk data, and values that must not be recorded.
	"cluster/api/internal/snapshotapi/runner.go":         "notifies an agent of a snapshot job, which contains keys",
	"cluster/api/internal/services/call.go":              "saves the state of schedulers, and reads the definitions of the original Marathon and Chronos",
	"cluster/imagestore/client.go":                       "downloads pushed images from the masters",
	"cluster/imagestore/nodes.go":                        "authenticates another master for the replication of images",
	"cluster/imagestore/replication.go":                  "replicates pushed images between masters",
	"cluster/invitation/client.go":                       "joins a host, which has no certificate yet",
	"cluster/invitation/masters.go":                      "replicates invitations and joined hosts between masters",
	"cluster/secretstore/client.go":                      "gets the values of secrets",
	"cmd/node/internal/volumetransfer/volumetransfer.go": "fetches the files of a volume that moves to this agent",
	"cmd/node/internal/snapshotjobs/images.go":           "copies pushed images to and from snapshots",
	"cmd/node/internal/snapshotjobs/worker.go":           "claims snapshot jobs, which contain keys, and reports their results",

	// Decisions about the HTTP request of a user, which no actor receives before it is authorized.
	"cluster/access/masters.go":                "asks the leading master for the permissions of a user",
	"cluster/access/revocations.go":            "exchanges the revocations of tokens and grants with the leading master",
	"cluster/api/gateway/inputs.go":            "asks the leading master whether a deployer may change a definition",
	"cluster/api/internal/secretapi/logins.go": "asks the leading master for a login, which must not be recorded",
	"cluster/api/internal/secretapi/times.go":  "asks an agent which values of secrets it has received",

	// Checks of addresses and versions, which a message on an existing connection can't replace.
	"cluster/api/reachability.go":                   "checks that agents and services respond at their addresses",
	"cluster/api/unprotected.go":                    "checks that the APIs of agents and services enforce grants",
	"cluster/client/references.go":                  "asks a master for its version after a refusal",
	"cluster/predecessor/registry.go":               "checks whether a master of Mesos still runs",
	"cmd/node/monitor.go":                           "compares the clock and the version with those of the leading master",
	"cmd/node/hostservices.go":                      "reads the certificate of each master and scheduler once",
	"cmd/node/ownaddress.go":                        "checks the node's own address",
	"cmd/node/versions.go":                          "asks the other masters for their versions",
	"cmd/troupe/internal/commands/daemon/invite.go": "waits for the master of this host",

	// Clients of Marathon's API, which also work with the original Marathon.
	"cluster/haproxy/marathon.go": "reads the apps for HAProxy",
	"cluster/balancer/feed.go":    "reads the routes of the built-in load balancer",

	// Earlier versions.
	"cmd/node/internal/portfeed/former.go": "polls the port table and the daemons of a master that sends no messages for them",

	// Tasks, programs on the same host, and systems outside the cluster.
	"cluster/api/metrics/prometheus.go":                   "sends metrics to Graphite",
	"cluster/api/internal/scrape/relay.go":                "passes on the metrics of tasks and of the load balancer",
	"cluster/internal/lbsocket/lbsocket.go":               "connects an agent to the load balancer on its host",
	"cluster/haproxy/worker.go":                           "controls HAProxy",
	"cluster/certificates/check.go":                       "checks that a domain leads to a load balancer",
	"cluster/notify/mail.go":                              "sends mail",
	"cluster/notify/notify.go":                            "calls the webhooks of jobs",
	"cluster/notify/sender.go":                            "sends alerts",
	"cluster/otlp/otlp.go":                                "exports traces",
	"cluster/probe/meter.go":                              "reads the load of tasks",
	"cluster/probe/probe.go":                              "runs health checks",
	"cluster/balancer/backend.go":                         "connects the load balancer to tasks",
	"cluster/zookeeper/ensemble.go":                       "connects to ZooKeeper",
	"cluster/zookeeper/handshake.go":                      "connects to ZooKeeper",
	"cmd/node/hostproblems.go":                            "checks the host's HTTP proxy",
	"cmd/troupe/internal/commands/daemon/acmeflags.go":    "connects to a DNS server",
	"cmd/troupe/internal/commands/daemon/localservice.go": "connects to a load balancer on the same host",
	"cmd/troupe/internal/commands/daemon/ownaddress.go":   "finds the host's address by a route, without sending data",
}
