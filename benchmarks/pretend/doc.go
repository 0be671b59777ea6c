// Package pretend simulates many agents in one process. Each agent is a separate node with its own connection, and uses
// the real protocol. A new agent registers. An agent with tasks re-registers with them, as after a failover of the
// master. The agents don't run anything: a launched task is reported as running immediately, and as finished when this
// update is acknowledged. It is not meant for use outside Troupe.
package pretend
