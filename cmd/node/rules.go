package node

import (
	"github.com/troupe-project/troupe/actors/quorum"
	"github.com/troupe-project/troupe/cluster/transport"
)

// Kinds of nodes in the wire protocol.
const (
	kindMaster    = "master"
	kindAgent     = "agent"
	kindFramework = "framework"
)

// registrarName is the name of the registrar's actor in the node of a leading master.
const registrarName = "registrar"

// allocatorName is the name of the allocator's actor in the same node.
const allocatorName = "allocator"

// masterName is the name of the master's actor, which Mesos tools use too.
const masterName = "master"

// agentName is the name of the agent's actor. Mesos tools use slave(1) instead, and the paths below it.
const agentName = "agent(1)"

func wireMessages(names ...string) []string {
	full := make([]string, len(names))
	for i, name := range names {
		full[i] = "troupe.wire." + name
	}
	return full
}

// Messages that each kind of node accepts, by sender. Any other message is a violation, and closes the connection.
// Agents and frameworks obey only a master to which they have connected themselves, because any node can claim to be
// one.
var (
	masterRules = []transport.Rule{
		{From: kindAgent, To: []string{masterName}, Messages: wireMessages("RegisterAgent", "ReregisterAgent", "UnregisterAgent", "PongAgent",
			"UpdateAgent", "ForwardStatusUpdate", "ExecutorExited", "ExecutorMessage", "UpdateOperationStatus",
			"UpdateRouter", "UpdateMembers", "TableConfirmed", "PortProbed", "UpdateVolumes", "UpdateHost", "FindNeededImages", "ImagesPruned")},
		{From: kindMaster, To: []string{quorum.Name}, Messages: wireMessages("ConsultMember")},
		{From: kindFramework, To: []string{masterName}, Messages: []string{"mesos.v1.scheduler.Call", "troupe.wire.Resubscribe", "troupe.wire.PublishReferences",
			"troupe.wire.StopMembers", "troupe.wire.SyncVolumes", "troupe.wire.WatchRevisions"}},
	}
	agentRules = []transport.Rule{
		{From: kindMaster, Dialled: true, To: []string{agentName}, Messages: wireMessages("AgentRegistered", "AgentReregistered", "PingAgent", "DrainAgent",
			"ShutdownAgent", "RunTask", "RunTaskGroup", "KillTask", "AcknowledgeStatusUpdate", "ShutdownExecutor", "ShutdownFramework",
			"UpdateFramework", "FrameworkMessage", "ApplyOperation", "AcknowledgeOperationStatus", "ReconcileOperations",
			"ChangeTable", "WithdrawalConfirmed", "ProbePort", "ChangeDiskRecords", "TransferVolume", "CloneRefused", "ChangePorts",
			"NeededImages", "PruneImages")},
	}
)
