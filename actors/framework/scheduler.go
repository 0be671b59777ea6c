package framework

import (
	"encoding/json"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// Scheduler contains the logic of a framework. Like every actor, it must be deterministic: no goroutines, clocks or
// I/O. A Session is an actors.Context and provides replacements. The scheduler's state is recorded with the framework's
// state, so it must not contain functions or channels (see package image; image.Check tests this).
//
// A scheduler can implement any of the interfaces below to receive further events.
type Scheduler interface {
	// Offers delivers new offers. The scheduler must accept (Launch, Accept) or decline each of them. Until then, their
	// resources are blocked.
	Offers(s *Session, offers []*mesos.Offer)
	// Update delivers a status update of a task. Each update is delivered once, and none follows a terminal one.
	Update(s *Session, status *mesos.TaskStatus)
}

// Starting is called once in each run, after Restored and before the framework subscribes. Spawn children here.
type Starting interface {
	Started(s *Session)
}

// Subscribing is notified of every subscription, including the first one.
type Subscribing interface {
	Subscribed(s *Session, event *schedulerv1.Event_Subscribed)
}

// Disconnecting is notified when the connection to the master is lost. Earlier offers are no longer valid.
type Disconnecting interface {
	Disconnected(s *Session, reason string)
}

// Rescinding is notified of offers that are no longer valid.
type Rescinding interface {
	Rescinded(s *Session, offer *mesos.OfferID)
}

// Messaging receives the messages from executors that ExecutorMessaging doesn't receive.
type Messaging interface {
	Message(s *Session, event *schedulerv1.Event_Message)
}

// Failing is notified of lost agents and terminated executors.
type Failing interface {
	Failure(s *Session, event *schedulerv1.Event_Failure)
}

// Refusing is notified of calls that the master rejected.
type Refusing interface {
	Refused(s *Session, call schedulerv1.Call_Type, reason string)
}

// Ending is notified of the master's final error, after which the framework stops: it was removed, or another instance
// has taken over.
type Ending interface {
	Ended(s *Session, reason string)
}

// Receiving receives all other messages: the scheduler's own timers and messages from other actors.
type Receiving interface {
	Receive(s *Session, msg actors.Message)
}

// Configured is implemented by schedulers that can be recreated from their configuration, such as those included in
// Troupe. `troupe trace` can replay their recordings. It can't replay other schedulers, since it doesn't contain their
// code.
type Configured interface {
	Scheduler
	// Kind identifies the type of scheduler.
	Kind() actors.Kind
	// Config returns the configuration as JSON.
	Config() string
}

// Spec registers a type of framework with a runtime: node.Register("greeter", framework.Spec(newGreeter)). Spawn its
// actors with a *local.FrameworkConfig.
func Spec(newScheduler func() Scheduler) actors.Spec {
	return actors.Spec{New: func(config actors.Message) actors.Actor {
		return New(config.(*local.FrameworkConfig), newScheduler())
	}}
}

// SpecOf creates schedulers of a kind from their recorded configuration, which ConfigText has encoded.
func SpecOf[Config any](scheduler func(Config) Scheduler) actors.Spec {
	return actors.Spec{New: func(message actors.Message) actors.Actor {
		start := message.(*local.FrameworkConfig)
		var config Config
		// A recording can contain anything. If the configuration is incomplete, the replay shows differences.
		_ = json.Unmarshal([]byte(start.GetSchedulerConfig()), &config)
		return New(start, scheduler(config))
	}}
}

// ConfigText encodes a configuration for Configured. It must consist of plain values such as numbers and strings.
func ConfigText(config any) string {
	text, err := json.Marshal(config)
	if err != nil {
		panic(err)
	}
	return string(text)
}
