package calls

// CodeHeader contains the code of a refusal, on which clients can depend instead of its text. Only responses to requests
// with this header have it, so that other clients get the responses of Mesos, Marathon and Chronos.
const CodeHeader = "Troupe-Code"

// AcceptHeader lists the consequences that a request accepts; see package consequence. Troupe's own routes refuse all others. The routes
// of Marathon do so only if the request has this header.
const AcceptHeader = "Troupe-Accept"

// ProgramHeader says that a request doesn't come from a web page, so that a daemon answers it under any host name. Browsers don't let
// pages set a header whose name begins with Sec-.
const ProgramHeader = "Sec-Troupe-Program"

// Codes of refusals. Other refusals have the name of their HTTP status, such as conflict or bad_request.
const (
	// CodeNoLeader means that no master leads. The request had no effect.
	CodeNoLeader = "no_leader"
	// CodeRecovering means that a master or agent has just started. The request had no effect.
	CodeRecovering = "recovering"
	// CodeUnknownPath means that the server doesn't have the endpoint.
	CodeUnknownPath = "unknown_path"
	// CodeNotFound means that the object of the request doesn't exist.
	CodeNotFound = "not_found"
	// CodeNotCreated means that an app doesn't exist because its first deployment was aborted.
	CodeNotCreated = "not_created"
	// CodeNoCommand means that the definition of an app has neither a command nor a container.
	CodeNoCommand = "no_command"
	// CodeUnpinned means that a request has digests of images, but Marathon doesn't record any.
	CodeUnpinned = "unpinned"
	// CodeTokenExpired means that the credential is a token that has expired.
	CodeTokenExpired = "token_expired"
	// CodeRegistryDenied means that a registry of images has refused the credentials of an agent, or demanded some.
	CodeRegistryDenied = "registry_denied"
	// CodeVolumeInUse means that a task uses the volume.
	CodeVolumeInUse = "volume_in_use"
	// CodeVolumeMoving means that the volume is being moved to another host. The request can be repeated afterwards.
	CodeVolumeMoving = "volume_moving"
	// CodeUnaccepted means that the change has consequences that the request doesn't accept. The request had no effect.
	CodeUnaccepted = "unaccepted"
	// CodeNotService means that the endpoint is only for the principals in --service_principals.
	CodeNotService = "not_a_service"
)

// NotLoaded is the error with which an actor of a new leading master refuses requests until it has read its entries in the
// registry. The request had no effect.
const NotLoaded = "the master hasn't read the registry yet"
