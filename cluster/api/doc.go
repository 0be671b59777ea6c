// Package api contains the HTTP handlers of masters and agents, which are compatible with Mesos.
//
// Calls of schedulers, executors and operators are sent to the actor as messages. Each open event stream is an adapter.
// Reads are served from a view, which the actor updates, and don't involve the actor:
//
//	POST /api/v1/scheduler  ->  scheduler.Gateway  ->  local.HandleSchedulerCall  ->  master
//	response stream         <-  stream.Stream      <-  schedulerv1.Event          <-  master
//	GET /state, /slaves, …  <-  view.OfMaster      <-  local.MasterViewChanged    <-  master
//
// Responses of /state and /state-summary are shared between clients until something changes.
//
// NewMaster and NewAgent create the handlers. Their views must be opened as adapters under the names to which the
// actors send changes. Server sets timeouts for slow clients. Middleware around the handlers must support
// http.ResponseController (with an Unwrap method), because streams need to be flushed.
//
// Subpackages:
//
//	web                  common code for all endpoints: paths, bodies, errors
//	operator             POST /api/v1 of masters and agents, and older endpoints that change something
//	view                 the state from which reads are served; state writes the JSON of older endpoints
//	files, metrics       logs and sandboxes; metrics
//	marathon, chronos    the REST APIs of Marathon and Chronos
//	gateway              common code of these two
//	requests             custom APIs of frameworks, whose requests the scheduler handles itself
//
// This package has the tables of routes and permissions. Most endpoints that Mesos doesn't have belong to parts with their own state, which
// masterparts.go connects. They are in the folder internal:
//
//	handler                  common code of the parts
//	scheduler, executor      the v1 APIs of frameworks and executors
//	verbosity                temporary changes of the log level
//	explainapi               problems, and reasons why something doesn't run
//	agentapi, services       requests to agents and services; the APIs below /services
//	workloads                the images, secrets and volumes that tasks and definitions use
//	secretapi, grantapi      secrets; grants and tokens
//	alertapi, snapshotapi    the endpoints and adapters of the alerter and the snapshotter
//	instances                elections, stored data and versions for frameworks
//	login, terminal          sessions and terminals of the web UI
//	volumearchive            archives of an agent's volumes
package api
