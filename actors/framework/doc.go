// Package framework is an SDK for frameworks. It implements what all frameworks need. Your Scheduler only decides how
// to use offers and react to updates.
//
//	type greeter struct{ launched bool }
//
//	func (g *greeter) Offers(s *framework.Session, offers []*mesos.Offer) {
//		for _, offer := range offers {
//			if g.launched {
//				s.Decline(offer)
//				continue
//			}
//			s.Launch(offer, framework.Command("hello", "echo hello", "cpus:0.1;mem:32"))
//			g.launched = true
//		}
//	}
//
//	func (g *greeter) Update(s *framework.Session, status *mesos.TaskStatus) {
//		switch {
//		case status.GetState() == mesos.TaskState_TASK_FINISHED:
//			s.Finish("greeted", nil)
//		case status.GetState().IsTerminal():
//			s.Finish("", errors.New(status.GetMessage()))
//		}
//	}
//
// The complete program is cmd/examples/greeter. cmd/driver runs it. Package sdk adds an executor and child actors.
//
// The same code works in the master's node, in another node through the native protocol, and over HTTP with any master
// that supports the v1 scheduler API. In each case, the master is a PID that receives mesos.v1.scheduler.Call and
// responds with Event. It comes from FrameworkConfig or MasterDetected.
//
// The SDK implements:
//   - Subscription, and resubscription with backoff when the connection is lost, five heartbeats are missing, or
//     another master leads.
//   - Durable framework IDs. The ID is stored before the scheduler receives its first offer. A restarted framework
//     therefore finds its tasks instead of launching duplicates.
//   - Reconciliation. After every subscription, it requests the states of all known tasks until each has a response,
//     and after a restart those of all tasks that the master knows. When an agent is lost, it repeats unanswered
//     requests within a second.
//   - Ordered updates. The scheduler receives each update once, even if it is repeated, and no task leaves a terminal
//     state. If a lost task returns with its agent, it is killed.
//   - Results. The scheduler receives the final update of an executor with its data, even if reconciliation is faster.
//   - Acknowledgment of updates after the scheduler has processed them.
//   - A new registration after the master has removed the framework, if the scheduler implements Outliving.
//   - Durable state (Restoring). Launches, responses and acknowledgments are sent after the state is durable.
//   - HTTP requests of clients to the scheduler (Requesting).
//
// Task describes a task with an image, secrets, files, volumes, ports, a health check and a name on the network. cmd/examples/gang
// uses it, and cmd/examples/members adds new volumes and a set.
//
// Schedulers can include HeldOffers, Demands, Deadlines, VolumeLocator, and the Journal of package journal in their state.
package framework
