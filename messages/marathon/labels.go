package marathon

import (
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/resources"
)

// The labels of apps that have an effect in Troupe. AppLabels describes them.
const (
	DomainLabel           = "TROUPE_DOMAIN"
	CertificateLabel      = "TROUPE_CERTIFICATE"
	StripPathLabel        = "TROUPE_STRIP_PATH"
	RedirectLabel         = "TROUPE_REDIRECT"
	PasswordLabel         = "TROUPE_PASSWORD"
	AllowLabel            = "TROUPE_ALLOW"
	CompressLabel         = "TROUPE_COMPRESS"
	MetricsLabel          = "TROUPE_METRICS"
	MinRunningTimeLabel   = "TROUPE_MIN_RUNNING_TIME"
	PullPolicyLabel       = "TROUPE_PULL_POLICY"
	RestartLabel          = "TROUPE_RESTART"
	PublishedPortsLabel   = "TROUPE_PUBLISHED_PORTS"
	FrameworkLabel        = "TROUPE_FRAMEWORK"
	ComposeLabel          = "TROUPE_COMPOSE"
	StartAfterLabel       = "TROUPE_START_AFTER"
	RetriesLabel          = "TROUPE_RETRIES"
	OptionalLabel         = "TROUPE_OPTIONAL"
	EntrypointArgsLabel   = "TROUPE_ENTRYPOINT_ARGS"
	ProfilesLabel         = "TROUPE_PROFILES"
	NetworksLabel         = "TROUPE_NETWORKS"
	AnonymousVolumesLabel = "TROUPE_ANONYMOUS_VOLUMES"
	BuiltImageLabel       = "TROUPE_BUILT_IMAGE"
	SecretsLabel          = "TROUPE_ROTATED_AT"
	RefilledLabel         = "TROUPE_REFILLED"
)

// AppLabel describes a label of apps.
type AppLabel struct {
	Name    string
	Writer  string // who sets the label
	Meaning string // one sentence, whose subject is the label
}

const (
	byUser          = "you"
	byUserOrCompose = "you, or the translation of Compose"
	byCompose       = "the translation of Compose"
)

// AppLabels returns all labels of apps that have an effect in Troupe. The check for typing errors and docs/reference/labels.md
// are made from this table.
func AppLabels() []AppLabel {
	return []AppLabel{
		{DomainLabel, byUser, "lists the domains at which load balancers serve the app, as `NAME[:PORT][/PATH]` with commas; PORT is a number or a name"},
		{CertificateLabel, byUser, "names the secret with the certificate and key for the domains; without it, they are ordered"},
		{StripPathLabel, byUser, "is true if the app receives paths without their prefix"},
		{RedirectLabel, byUser, "lists names that redirect to the first domain"},
		{PasswordLabel, byUser, "names a secret in the format of htpasswd, for basic authentication"},
		{AllowLabel, byUser, "lists the networks of allowed clients"},
		{CompressLabel, byUser, "is true if load balancers compress the app's responses"},
		{MetricsLabel, byUser, "is where instances serve metrics for Prometheus, as `[:PORT]/PATH`; PORT is a number or a name, by default the first port"},
		{MinRunningTimeLabel, byUser, "is how long a new instance without checks must run before it counts as ready, such as 30s"},
		{PullPolicyLabel, byUserOrCompose, "is always, missing or never, and decides when a tag is resolved again"},
		{RestartLabel, byUserOrCompose, "is always or on-failure; with on-failure, an instance that exits with 0 is not replaced"},
		{PublishedPortsLabel, byUserOrCompose, "lists the service ports at which clients expect the app, with commas"},
		{FrameworkLabel, byUserOrCompose, "is true if the app is a scheduler, whose instances get a credential to run frameworks in its group"},
		{ComposeLabel, byUserOrCompose, "marks a service of a Compose file, and contains the version of the rules for it"},
		{resources.RulesLabel, byUserOrCompose, "is mesos, docker or docker-padded, and selects the rules for limits of CPUs and memory"},
		{local.CheckRetriesLabel, byUserOrCompose, "is the number of failures in a row after which the agent's health check makes an instance unhealthy"},
		{local.CheckStartIntervalLabel, byUserOrCompose, "is the longest pause between such checks until the instance is healthy, such as 5s"},
		{StartAfterLabel, byCompose, "lists the dependencies that only have to be started, not ready, with commas"},
		{RetriesLabel, byCompose, "is how often a failed release is launched again, or a failed instance with " + RestartLabel + "=on-failure"},
		{OptionalLabel, byCompose, "is true if a deployment continues after the release has failed"},
		{EntrypointArgsLabel, byCompose, "is the number of arguments that belong to the entrypoint, which one-off commands keep"},
		{ProfilesLabel, byCompose, "lists the profiles of the service, with commas"},
		{NetworksLabel, byCompose, "lists the networks of the service that have a `name`, as `NAME=GROUP` with commas"},
		{AnonymousVolumesLabel, byCompose + ", or `troupe app run`", "lists the paths at which an app with one instance gets volumes, with colons"},
		{BuiltImageLabel, byCompose, "contains the key `image` of a service whose image was built instead of pulled"},
		{SecretsLabel, byCompose, "contains the time of the last change of a secret for which the service was updated, which also selects the values of an uncommitted revision"},
		{RefilledLabel, byCompose, "lists the generations of the volumes that were filled again from the project, for the services that need them"},
	}
}
