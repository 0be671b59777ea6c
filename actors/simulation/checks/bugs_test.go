package checks_test

import (
	"bytes"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation/internal/workload"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// everyNth returns true for one in n calls.
func everyNth(n int) func() bool {
	calls := 0
	return func() bool {
		calls++
		return calls%n == 0
	}
}

// as returns its arguments as a list.
func as(msgs ...actors.Message) []actors.Message { return msgs }

// drop removes messages of type M for which the function returns true.
func drop[M actors.Message](meant func(M) bool) func(actors.Message) []actors.Message {
	return func(msg actors.Message) []actors.Message {
		if m, ok := msg.(M); ok && meant(m) {
			return nil
		}
		return as(msg)
	}
}

// change replaces messages of type M. The function receives a copy; if it returns nil, the message is dropped.
func change[M actors.Message](into func(M) []actors.Message) func(actors.Message) []actors.Message {
	return func(msg actors.Message) []actors.Message {
		if m, ok := msg.(M); ok {
			return into(proto.CloneOf(m))
		}
		return as(msg)
	}
}

func ofType(wanted schedulerv1.Event_Type) func(*schedulerv1.Event) bool {
	return func(e *schedulerv1.Event) bool { return e.GetType() == wanted }
}

// withQuotas is not a bug: it sets these CPU quotas for every role in the registry.
func withQuotas(guarantee, limit float64) *bug {
	var list []*quotav1.QuotaConfig
	for _, role := range []string{"analytics", "batch", "web"} {
		config := &quotav1.QuotaConfig{Role: &role}
		if guarantee > 0 {
			config.Guarantees = map[string]*mesos.Value_Scalar{"cpus": {Value: &guarantee}}
		}
		if limit > 0 {
			config.Limits = map[string]*mesos.Value_Scalar{"cpus": {Value: &limit}}
		}
		list = append(list, config)
	}
	return &bug{kind: "master", plant: func() mistake {
		return mistake{sent: change(func(msg *local.RecoverAllocator) []actors.Message {
			msg.Quotas = list
			return as(msg)
		})}
	}}
}

// ignoringQuotas is an allocator that never receives quotas.
func ignoringQuotas() mistake {
	return mistake{received: change(func(msg *local.RecoverAllocator) []actors.Message {
		msg.Quotas = nil
		return as(msg)
	})}
}

var bugs = []*bug{
	{
		name: "master drops acknowledgements of terminal updates", kind: "master",
		plant: func() mistake {
			ends := map[string]bool{}
			return mistake{
				received: func(msg actors.Message) []actors.Message {
					if f, ok := msg.(*wire.ForwardStatusUpdate); ok && f.GetUpdate().GetStatus().GetState().IsTerminal() {
						ends[string(f.GetUpdate().GetUuid())] = true
					}
					return as(msg)
				},
				sent: drop(func(ack *wire.AcknowledgeStatusUpdate) bool { return ends[string(ack.GetUuid())] }),
			}
		},
		checker: "delivery", says: "is still not acknowledged",
	},
	{
		name: "master acknowledges updates without the framework", kind: "master",
		plant: func() mistake {
			var acks []actors.Message
			return mistake{
				received: func(msg actors.Message) []actors.Message {
					f, ok := msg.(*wire.ForwardStatusUpdate)
					if !ok {
						return as(msg)
					}
					u := f.GetUpdate()
					acks = append(acks[:0], &wire.AcknowledgeStatusUpdate{
						AgentId: u.GetAgentId(), FrameworkId: u.GetFrameworkId(), TaskId: u.GetStatus().GetTaskId(), Uuid: bytes.Repeat([]byte{1}, 16),
					})
					return as(msg)
				},
				sent: func(msg actors.Message) []actors.Message {
					if e, ok := msg.(*wire.AcknowledgeStatusUpdate); ok && len(acks) > 0 {
						early := acks[0].(*wire.AcknowledgeStatusUpdate)
						acks = acks[:0]
						return as(e, early)
					}
					return as(msg)
				},
			}
		},
		checker: "delivery", says: "no framework acknowledged it in this turn",
	},
	{
		name: "master loses a RESCIND", kind: "master",
		setting: &bug{ // Frameworks may respond to offers late or never.
			kind: workload.Kind,
			plant: func() mistake {
				return mistake{sent: drop(func(call *schedulerv1.Call) bool { return call.GetType() == schedulerv1.Call_DECLINE })}
			},
		},
		plant:   func() mistake { return mistake{sent: drop(ofType(schedulerv1.Event_RESCIND))} },
		checker: "offers", says: "receives no RESCIND",
	},
	{
		name: "allocator allocates the same resources twice", kind: "allocator",
		plant: func() mistake {
			now := everyNth(5)
			return mistake{sent: change(func(msg *local.ResourcesAllocated) []actors.Message {
				if now() {
					return as(msg, proto.CloneOf(msg))
				}
				return as(msg)
			})}
		},
		checker: "allocation", says: "which is not available",
	},
	{
		name: "master offers the same resources twice", kind: "master",
		plant: func() mistake {
			now := everyNth(5)
			return mistake{received: change(func(msg *local.ResourcesAllocated) []actors.Message {
				if now() {
					return as(msg, proto.CloneOf(msg))
				}
				return as(msg)
			})}
		},
		checker: "custody", says: "are allocated",
	},
	{
		name: "master keeps the resources of finished tasks", kind: "master",
		plant: func() mistake {
			ending := false
			return mistake{
				received: func(msg actors.Message) []actors.Message {
					f, ok := msg.(*wire.ForwardStatusUpdate)
					ending = ok && f.GetUpdate().GetLatestState() == mesos.TaskState_TASK_FINISHED
					return as(msg)
				},
				sent: drop(func(*local.RecoverResources) bool { return ending }),
			}
		},
		checker: "custody", says: "but the allocator counts",
	},
	{
		name: "master forwards an update with a new UUID", kind: "master",
		plant: func() mistake {
			now := everyNth(20)
			return mistake{sent: change(func(e *schedulerv1.Event) []actors.Message {
				if s := e.GetUpdate().GetStatus(); len(s.GetUuid()) > 0 && now() {
					again := proto.CloneOf(e)
					again.Update.Status.Uuid[0]++
					return as(e, again)
				}
				return as(e)
			})}
		},
		checker: "delivery", says: "didn't forward it",
	},
	{
		name: "agent acknowledges updates before they are stored", kind: "agent",
		plant: func() mistake {
			var update *executorv1.Call
			return mistake{
				received: func(msg actors.Message) []actors.Message {
					update = nil
					if call, ok := msg.(*executorv1.Call); ok && call.GetType() == executorv1.Call_UPDATE {
						update = call
					}
					return as(msg)
				},
				sent: func(msg actors.Message) []actors.Message {
					if _, ok := msg.(*local.StoreUpdate); ok && update != nil {
						// The disk ignores this event. The test only requires that it is sent.
						return as(msg, &executorv1.Event{
							Type: executorv1.Event_ACKNOWLEDGED.Enum(),
							Acknowledged: &executorv1.Event_Acknowledged{
								TaskId: update.GetUpdate().GetStatus().GetTaskId(), Uuid: update.GetUpdate().GetStatus().GetUuid(),
							},
						})
					}
					return as(msg)
				},
			}
		},
		checker: "delivery", says: "acknowledged to its executor before it is stored",
	},
	{
		name: "agent forwards updates before they are stored", kind: "agent",
		plant: func() mistake {
			return mistake{sent: func(msg actors.Message) []actors.Message {
				if s, ok := msg.(*local.StoreUpdate); ok && s.GetRecord().GetType() == wire.StatusUpdateRecord_UPDATE {
					return as(msg, &wire.ForwardStatusUpdate{Update: s.GetRecord().GetUpdate()})
				}
				return as(msg)
			}}
		},
		checker: "delivery", says: "before it is stored",
	},
	{
		name: "agent forgets pending updates when it restarts", kind: "agent", faults: "crash,partition",
		plant: func() mistake {
			return mistake{received: change(func(msg *local.CheckpointLoaded) []actors.Message {
				for _, f := range msg.GetFrameworks() {
					for _, e := range f.GetExecutors() {
						for _, task := range e.GetTasks() {
							for _, r := range task.GetUpdates() {
								if r.GetType() == wire.StatusUpdateRecord_UPDATE {
									task.Updates = append(task.Updates, &wire.StatusUpdateRecord{
										Type: wire.StatusUpdateRecord_ACK.Enum(), Uuid: r.GetUpdate().GetUuid(),
									})
								}
							}
						}
					}
				}
				return as(msg)
			})}
		},
		checker: "delivery", says: "disk",
	},
	{
		name: "agent forwards updates in the wrong order", kind: "agent",
		plant: func() mistake {
			var held *wire.ForwardStatusUpdate
			return mistake{sent: func(msg actors.Message) []actors.Message {
				f, ok := msg.(*wire.ForwardStatusUpdate)
				switch {
				case !ok:
					return as(msg)
				case held == nil && f.GetUpdate().GetStatus().GetState() == mesos.TaskState_TASK_STARTING:
					held = f
					return as(msg)
				case held != nil && f.GetUpdate().GetStatus().GetTaskId().GetValue() == held.GetUpdate().GetStatus().GetTaskId().GetValue():
					late := held
					held = nil
					return as(msg, late)
				}
				return as(msg)
			}}
		},
		checker: "states", says: "changes from TASK_RUNNING to TASK_STARTING",
	},
	{
		name: "master forgets a running task when its agent returns", kind: "master",
		plant: func() mistake {
			return mistake{received: change(func(msg *wire.ReregisterAgent) []actors.Message {
				if n := len(msg.GetTasks()); n > 0 {
					msg.Tasks = msg.Tasks[:n-1]
				}
				return as(msg)
			})}
		},
		checker: "usage", says: "have cpus",
	},
	{
		name: "allocator ignores filters", kind: "allocator",
		plant: func() mistake {
			return mistake{received: func(msg actors.Message) []actors.Message {
				switch msg := msg.(type) {
				case *local.RecoverResources:
					msg.Filters = nil
				case *local.RecoverOffers:
					msg.Filters = nil
				}
				return as(msg)
			}}
		},
		checker: "allocation", says: "which is filtered until",
	},
	{
		name: "allocator ignores quota limits", kind: "allocator",
		setting: withQuotas(0, 8), plant: ignoringQuotas,
		checker: "allocation", says: "exceeds its limit of 8",
	},
	{
		name: "allocator ignores quota guarantees", kind: "allocator",
		setting: withQuotas(20, 0), plant: ignoringQuotas,
		checker: "allocation", says: "are missing for the guarantees of other roles",
	},
	{
		name: "allocator offers suppressed roles", kind: "allocator",
		plant: func() mistake {
			return mistake{received: drop(func(*local.SuppressOffers) bool { return true })}
		},
		checker: "allocation", says: "which the framework has suppressed",
	},
	{
		name: "tasks of removed frameworks continue", kind: "master",
		plant: func() mistake {
			return mistake{sent: drop(func(*wire.ShutdownFramework) bool { return true })}
		},
		checker: "usage", says: "have ",
	},
	{
		name: "registrar forgets frameworks", kind: "registrar",
		plant: func() mistake {
			return mistake{sent: func(msg actors.Message) []actors.Message {
				if recovered, ok := msg.(*local.RegistryRecovered); ok && recovered.GetRegistry() != nil {
					recovered = proto.CloneOf(recovered)
					recovered.Registry.Frameworks = nil
					return as(recovered)
				}
				return as(msg)
			}}
		},
		checker: "registry", says: "is forgotten in the registry",
	},
	{
		name: "master notifies agents before the registry has answered", kind: "master",
		plant: func() mistake {
			return mistake{sent: func(msg actors.Message) []actors.Message {
				if op, ok := msg.(*local.ApplyRegistryOperation); ok && op.GetAdmitAgent() != nil {
					return as(&wire.AgentRegistered{AgentId: op.GetAdmitAgent().GetAgent().GetId()}, msg)
				}
				return as(msg)
			}}
		},
		checker: "registry", says: "before the registry has answered",
	},
	{
		name: "master sends tasks that exceed the offered resources", kind: "master",
		plant: func() mistake {
			return mistake{sent: change(func(msg *wire.RunTask) []actors.Message {
				for _, r := range msg.GetTask().GetResources() {
					if r.GetName() == "cpus" {
						r.Scalar.Value = new(resources.FromFloat(1000).Float())
					}
				}
				return as(msg)
			})}
		},
		checker: "usage", says: "have cpus",
	},
	{
		name: "master considers agents drained at the start of the drain", kind: "master", faults: "operators",
		plant: func() mistake {
			return mistake{sent: change(func(msg *local.ApplyRegistryOperation) []actors.Message {
				if drain := msg.GetSetDrain().GetDrainInfo(); drain != nil {
					drain.State = mesos.DrainState_DRAINED.Enum()
				}
				return as(msg)
			})}
		},
		checker: "drains", says: "counts as drained, but task",
	},
	{
		name: "registrar forgets quotas", kind: "registrar", faults: "operators,master",
		plant: func() mistake {
			return mistake{sent: change(func(msg *local.RegistryRecovered) []actors.Message {
				if msg.GetRegistry() != nil {
					msg.Registry.Quotas = nil
				}
				return as(msg)
			})}
		},
		checker: "registry", says: "the quota of role",
	},
	{
		name: "agent forgets its volumes when it restarts", kind: "agent", faults: "operators,crash",
		plant: func() mistake {
			return mistake{received: change(func(msg *local.CheckpointLoaded) []actors.Message {
				msg.Resources = nil
				return as(msg)
			})}
		},
		checker: "volumes", says: "volume-",
	},
}
