package local

import (
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// formerNames are the names of messages in the recordings and scripts of earlier releases.
var formerNames = map[protoreflect.FullName]protoreflect.FullName{
	"troupe.local.Allotment":           "troupe.local.AssignedResources",
	"troupe.local.Parcel":              "troupe.local.RoleResources",
	"troupe.local.OfferLot":            "troupe.local.OfferBatch",
	"troupe.local.ExecutorsThere":      "troupe.local.OfferedExecutors",
	"troupe.local.LotDivided":          "troupe.local.OfferBatchSplit",
	"troupe.local.StandInQuorum":       "troupe.local.JoinElection",
	"troupe.local.StandAmongInstances": "troupe.local.RegisterInstance",
	"troupe.local.InstancesStand":      "troupe.local.InstanceRegistered",
	"troupe.local.InstanceAnswer":      "troupe.local.InstanceResponse",
	"troupe.local.CopyMemories":        "troupe.local.CopyFrameworkData",
	"troupe.local.MemoriesCopied":      "troupe.local.FrameworkDataCopied",
	"troupe.local.FrameworkMemory":     "troupe.local.FrameworkData",
	"troupe.local.TroublesFound":       "troupe.local.ProblemsFound",
	"troupe.local.FrameworkWaits":      "troupe.local.FrameworkWaiting",
	"troupe.local.WaitsDue":            "troupe.local.WaitingCheckDue",
	"troupe.local.QuorumBeatDue":       "troupe.local.QuorumHeartbeatDue",
}

// FindMessage returns the type of any linked message by its current or former full name.
func FindMessage(name protoreflect.FullName) (protoreflect.MessageType, error) {
	if current, ok := formerNames[name]; ok {
		name = current
	}
	return protoregistry.GlobalTypes.FindMessageByName(name)
}

// Contents of messages with several variants, for functions that accept any of them.
type (
	RegistryChange    = isApplyRegistryOperation_Operation
	MasterFactContent = isMasterFact_Fact
	AgentFactContent  = isAgentFact_Fact
)
