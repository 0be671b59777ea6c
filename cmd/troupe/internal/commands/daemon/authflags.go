package daemon

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/rs/zerolog"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cluster/openid"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/isolation/linux"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// authFlags are the common HTTP authentication flags of master and agent.
type authFlags struct {
	readOnly, readWrite bool
	schemes             string
	credentials         string // path
	readers             string // path
	tokenKey            string // path
	acls                string // JSON or a path
	authorizers         string
	disabled            []string // endpoints
	site                *siteFlags
}

func defineAuthFlags(set *flags.Set, authorizers, credentials, usage string) *authFlags {
	defer set.Section("Authentication and authorization")()
	f := &authFlags{schemes: "basic", authorizers: "local", site: defineSiteFlags(set)}
	set.BoolVar(&f.readOnly, "authenticate_http_readonly", "require authentication for read-only HTTP endpoints")
	set.BoolVar(&f.readWrite, "authenticate_http_readwrite", "require authentication for HTTP endpoints that make changes, including /api/v1")
	set.TextVar(&f.schemes, "http_authenticators", "HTTP authentication schemes, comma-separated: basic (credentials), jwt (tokens), master (on agents: what the master accepts)")
	set.PathVar(&f.credentials, credentials, usage)
	set.PathVar(&f.readers, "readonly_credentials", "file with accepted credentials that don't allow changes, in addition to --"+credentials)
	set.PathVar(&f.tokenKey, "jwt_secret_key", "file with the secret key for signing tokens (HS256)")
	set.JSONFileVar(&f.acls, "acls", "permissions of principals, as JSON or file path: {\"permissive\":false,\"run_tasks\":[…],…}")
	set.JSONFunc("firewall_rules", `HTTP endpoints to disable, in JSON: {"disabled_endpoints":{"paths":["/files/browse"]}}`,
		flags.Into(&f.disabled, access.ParseFirewallRules))
	set.TextVar(&f.authorizers, authorizers, "authorizer: local (uses --acls) or a compiled-in one")
	return f
}

// read reads the files in flags. The authorizer is nil if everything is permitted.
func (f *authFlags) read(credentialsFlag, authorizersFlag string, log zerolog.Logger) (setup access.Setup, authorizer access.Authorizer, err error) {
	setup = access.Setup{ACLs: f.acls, Log: log}
	var wrongCredentials, wrongReaders, wrongKey error
	if f.credentials != "" {
		setup.Credentials, wrongCredentials = access.ReadCredentials(f.credentials, log)
	}
	if f.readers != "" && setup.Credentials != nil {
		var readers *access.Credentials
		if readers, wrongReaders = access.ReadCredentials(f.readers, zerolog.Nop()); wrongReaders == nil { // All users of the host may read it.
			setup.Credentials.AddReaders(readers)
		}
	}
	if f.tokenKey != "" {
		setup.Tokens, wrongKey = access.ReadTokens(f.tokenKey, log)
	}
	authorizer, wrongRules := access.NewAuthorizer(f.authorizers, setup)
	if f.authorizers == "local" {
		authorizersFlag = "acls"
	}
	return setup, authorizer, errors.Join(
		inFlag(credentialsFlag, wrongCredentials), inFlag("readonly_credentials", wrongReaders), inFlag("jwt_secret_key", wrongKey), inFlag(authorizersFlag, wrongRules))
}

// authenticators returns the listed authenticators, which the flag `demand` requires.
func authenticators(setup access.Setup, demand, schemes, credentialsFlag string) ([]access.Authenticator, error) {
	var all []access.Authenticator
	for _, scheme := range cli.SplitList(schemes) {
		authenticator, err := access.NewAuthenticator(scheme, setup)
		switch {
		case errors.Is(err, access.ErrNoCredentials):
			return nil, fmt.Errorf("flag --%s requires --%s, a file with accepted credentials", demand, credentialsFlag)
		case errors.Is(err, access.ErrNoKey):
			return nil, fmt.Errorf("flag --%s requires --jwt_secret_key, the key for signing tokens", demand)
		case err != nil:
			return nil, err
		}
		all = append(all, authenticator)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("flag --%s requires an HTTP authenticator", demand)
	}
	return all, nil
}

// demand is a flag that requires authentication for a realm.
type demand struct {
	realm   access.Realm
	set     bool
	flag    string
	schemes string
}

// closeRealms enables authentication for the realms selected by flags, including the one that is specific to this
// daemon.
func (f *authFlags) closeRealms(g *access.Guard, setup access.Setup, credentialsFlag string, own demand) (err error) {
	g.Disabled, g.Authenticators = f.disabled, map[access.Realm][]access.Authenticator{}
	known := setup.Credentials
	if !slices.Contains(cli.SplitList(f.schemes), "basic") {
		known = nil // the secrets don't give access to the HTTP API
	}
	if g.Logins = access.NewLogins(known, setup.Tokens); g.Logins != nil {
		g.Logins.Reserved, g.Logins.Grants = setup.Credentials, g.Grants
	}
	for _, demand := range []demand{
		{access.ReadOnly, f.readOnly, "authenticate_http_readonly", f.schemes},
		{access.ReadWrite, f.readWrite, "authenticate_http_readwrite", f.schemes},
		own,
	} {
		if !demand.set {
			continue
		}
		if g.Authenticators[demand.realm], err = authenticators(setup, demand.flag, demand.schemes, credentialsFlag); err != nil {
			return err
		}
		if g.Logins != nil && demand.realm != access.Executor {
			g.Authenticators[demand.realm] = append(g.Authenticators[demand.realm], g.Logins)
		}
	}
	return nil
}

// masterAuthFlags also contain the authentication of frameworks and agents.
type masterAuthFlags struct {
	*authFlags
	agents, frameworks, httpFrameworks bool
	authorizeFrameworks                bool
	frameworkSchemes                   string
	rateLimits                         *mesos.RateLimits
	timeout                            time.Duration
	authenticator                      string
	credential                         string // path
	invitations                        string // directory
	services, admins                   string // comma-separated principals
	oidc                               *openid.Provider
	secretKeys                         node.SecretKeys
}

func defineMasterAuthFlags(set *flags.Set) *masterAuthFlags {
	defer set.Section("Authentication and authorization")()
	f := &masterAuthFlags{timeout: 15 * time.Second, authenticator: access.ByCredential, authFlags: defineAuthFlags(set, "authorizers", "credentials",
		"file with accepted credentials: {\"credentials\":[{\"principal\":…,\"secret\":…}]}, or a principal and secret per line")}
	set.BoolVar(&f.agents, "authenticate_agents", "require agents to authenticate, with credentials or a certificate")
	set.BoolVar(&f.frameworks, "authenticate_frameworks", "require frameworks to authenticate, except HTTP frameworks")
	set.BoolVar(&f.httpFrameworks, "authenticate_http_frameworks", "require HTTP frameworks to authenticate")
	set.TextVar(&f.authenticator, "authenticators", "authenticator for agents and frameworks: crammd5 (credentials) or a compiled-in one")
	set.PathVar(&f.credential, "credential", "file with the principal and secret that all masters of --masters share to authenticate to each other")
	set.TextVar(&f.invitations, "invitations", "directory with the authority and the invitations of troupe invite, which lets hosts join")
	set.TextVar(&f.services, "service_principals", "principals of frameworks whose APIs and pages are available in the master's web UI, comma-separated")
	set.TextVar(&f.admins, "admins", "principals that need no grant, such as those of operators, agents and frameworks, comma-separated")
	f.oidc = openid.New("", "", "", "")
	set.TextVar(&f.oidc.Issuer, "oidc_issuer", "URL of an OpenID Connect provider at which users log in; requires --jwt_secret_key")
	set.TextVar(&f.oidc.ClientID, "oidc_client_id", "ID of this cluster at the OpenID Connect provider, as a public client")
	set.TextVar(&f.oidc.UserClaim, "oidc_user_claim", "claim of the provider that becomes the principal of a user")
	set.TextVar(&f.oidc.GroupsClaim, "oidc_groups_claim", "claim of the provider with the groups of a user; ACLs name them group:NAME")
	set.BoolVar(&f.authorizeFrameworks, "authorize_frameworks", "refuse to start without --acls, which authorize frameworks")
	set.TextVar(&f.frameworkSchemes, "http_framework_authenticators", "HTTP authentication schemes for frameworks (default: --http_authenticators)")
	flags.MessageVar(set, &f.rateLimits, "rate_limits", `API rate limits by principal, in JSON: {"limits":[{"principal":…,"qps":100,"capacity":1000}],…}`)
	set.DurationVar(&f.timeout, "authentication_v0_timeout", "timeout for agents and frameworks to authenticate")
	set.Section("State")
	set.PathVar(&f.secretKeys.File, "secrets_key", "file with a random key that protects stored secrets, the same on all masters (default: the key of the authority)")
	set.TextVar(&f.secretKeys.Authority, "secrets_authority", "directory in which a single master creates an authority to protect secrets (default: below --work_dir)")
	return f
}

func (f *masterAuthFlags) apply(options *node.MasterOptions, log zerolog.Logger) error {
	const file = "credentials"
	setup, authorizer, err := f.read(file, "authorizers", log)
	if err != nil {
		return err
	}
	wire := &access.Wire{Timeout: f.timeout, Authorizer: authorizer}
	wire.Grants = &access.Grants{Credentials: setup.Credentials, Services: cli.SplitList(f.services), Provider: f.oidc.Issuer != ""}
	wire.Grants.Admins, wire.Grants.Permissive = cli.SplitList(f.admins), f.admins == "" && hasOriginalName()
	if options.SecretKeys = f.secretKeys; f.secretKeys.File != "" {
		if err := secretstore.CheckKeyFile(f.secretKeys.File); err != nil {
			return inFlag("secrets_key", err)
		}
	}
	if f.invitations != "" {
		options.SecretKeys.Authority, options.SecretKeys.Shared = f.invitations, true
		directory := invitation.Directory(f.invitations)
		hosts, err := directory.Hosts(log)
		if err != nil {
			return inFlag("invitations", err)
		}
		if setup.Credentials != nil {
			setup.Credentials.Add(hosts.Secret)
		}
		wire.IsRevoked = hosts.IsRevoked
		shared := f.credentials
		if f.invitations == sslDir { // With the troupe-* services, --credentials may also contain those of users.
			shared = cli.HostCredentialFile
		}
		server := &invitation.Server{Directory: directory, Hosts: hosts, Credential: cmp.Or(f.credential, shared), Log: log}
		options.Join, wire.IsRemoved = server, server.IsRemoved
	}
	if setup.Credentials != nil {
		setup.Credentials.AddBalancers(func(principal string) bool {
			return invitation.IsHost(principal) || slices.Contains(cli.SplitList(f.services), principal)
		})
	}
	if f.authorizeFrameworks && authorizer == nil {
		return errors.New("flag --authorize_frameworks requires --acls")
	}
	schemes := cmp.Or(f.frameworkSchemes, f.schemes)
	options.Access = &access.Guard{Group: access.MasterEndpoints, Prefix: "mesos-master-", Authorizer: authorizer, Grants: wire.Grants, Log: log}
	options.Access.Sites = f.site.sites(nodeNames(options.Hostname, options.TLS)...)
	if err = f.closeRealms(options.Access, setup, file, demand{access.Scheduler, f.httpFrameworks, "authenticate_http_frameworks", schemes}); err != nil {
		return err
	}
	for _, scheme := range cli.SplitList(schemes) {
		if authenticator, err := access.NewAuthenticator(scheme, setup); err == nil { // otherwise there are no credentials to check
			options.Access.Optional = append(options.Access.Optional, authenticator)
		}
	}
	if options.Access.Logins != nil {
		options.Access.Optional = append(options.Access.Optional, options.Access.Logins)
	}
	if wire.Authenticator, err = access.NewNodeAuthenticator(f.authenticator, setup); err != nil {
		return inFlag("authenticators", err)
	}
	if f.rateLimits != nil {
		if wire.RateLimits, err = access.NewRateLimits(f.rateLimits); err != nil {
			return inFlag("rate_limits", err)
		}
		options.Access.RateLimits = wire.RateLimits
		if len(f.rateLimits.Limits) > 0 && !(f.frameworks && f.httpFrameworks) {
			log.Warn().Msg("frameworks that don't authenticate share the default of --rate_limits, whatever principal they have")
		}
	}
	for _, d := range []struct {
		kind, flag string
		set        bool
	}{{"agent", "authenticate_agents", f.agents}, {"framework", "authenticate_frameworks", f.frameworks}} {
		if d.set && wire.Authenticator == nil && options.TLS == nil {
			return fmt.Errorf("flag --%s requires --%s, a file with accepted credentials", d.flag, file)
		}
		if d.set {
			wire.Demanded = append(wire.Demanded, d.kind)
		}
	}
	options.Wire = wire
	if f.oidc.Issuer != "" {
		switch {
		case setup.Tokens == nil:
			return errors.New("flag --oidc_issuer requires --jwt_secret_key, the key for signing the tokens of users")
		case !options.Access.IsClosed():
			return errors.New("flag --oidc_issuer requires --authenticate_http_readwrite: otherwise nobody has to log in")
		}
		if err := f.oidc.Check(); err != nil {
			return inFlag("oidc_issuer", err)
		}
		options.Provider = f.oidc
	}
	options.ServicePrincipals = cli.SplitList(f.services)
	if f.services != "" && options.Access.IsClosed() && !(f.frameworks && f.httpFrameworks) {
		return errors.New("flag --service_principals requires --authenticate_frameworks and --authenticate_http_frameworks: otherwise any client can claim to be such a service")
	}
	return cmp.Or(f.proveMasters(options, log), f.checkAdmins(options))
}

// checkAdmins returns an error if the master would lock out its operators, agents or frameworks, because nothing tells them from users.
func (f *masterAuthFlags) checkAdmins(options *node.MasterOptions) error {
	grants, isClosed := options.Access.Grants, options.Access.IsClosed()
	if at := slices.IndexFunc(grants.Admins, func(name string) bool { return strings.Contains(name, ":") }); at >= 0 {
		return fmt.Errorf("flag --admins can't list tokens or groups; run `troupe access grant %s admin /`", cli.Printable(grants.Admins[at]))
	}
	isUser := func(name string) bool { return !slices.Contains(grants.Services, name) }
	isNeeded := slices.ContainsFunc(grants.Credentials.Principals(), isUser) || isClosed && len(grants.Services) == 0
	// A master that stores nothing and accepts all changes has no cluster from which anyone could be locked out.
	hasCluster := options.WorkDir != "" || f.readWrite || f.httpFrameworks || len(options.Wire.Demanded) > 0
	if isNeeded && hasCluster && len(grants.Admins) == 0 && !grants.Permissive {
		return errors.New("flag --admins is required, because principals have no access without a grant. " +
			"List the principals of your agents, your frameworks and at least one operator")
	}
	return nil
}

// proveMasters enables authentication between the masters of a quorum if agents must authenticate, or if credentials
// are available.
func (f *masterAuthFlags) proveMasters(options *node.MasterOptions, log zerolog.Logger) error {
	if options.Quorum == nil || !f.agents && f.credential == "" {
		return nil
	}
	options.Wire.Demanded = append(options.Wire.Demanded, "master")
	switch {
	case f.credential == "" && options.TLS == nil:
		return errors.New("flag --authenticate_agents requires --credential with --masters: the masters authenticate to each other, too")
	case f.credential == "":
		return nil // They authenticate with certificates.
	case options.Wire.Authenticator == nil:
		return errors.New("flag --credential requires --credentials, which the other masters check it against")
	}
	own, err := access.ReadCredential(f.credential, log)
	if err != nil {
		return inFlag("credential", err)
	}
	options.Quorum.Principal = own.Principal
	options.Wire.Own, err = access.NewAuthenticatee(access.ByCredential, f.credential, log)
	return inFlag("credential", err)
}

// agentAuthFlags also contain the authentication of executors and the agent's own credentials.
type agentAuthFlags struct {
	*authFlags
	executors  bool
	verify     bool
	credential string // path
	auth       string
	backoff    access.Backoff
}

func defineAgentAuthFlags(set *flags.Set) *agentAuthFlags {
	defer set.Section("Authentication and authorization")()
	f := &agentAuthFlags{
		auth:      access.ByCredential,
		backoff:   access.Backoff{Min: 5 * time.Second, Max: time.Minute, Factor: time.Second},
		authFlags: defineAuthFlags(set, "authorizer", "http_credentials", "file with accepted credentials, in the format of the master's --credentials"),
	}
	set.BoolVar(&f.executors, "authenticate_http_executors", "require HTTP executors to authenticate with a token from the agent; requires --jwt_secret_key")
	set.BoolVar(&f.verify, "verify_executors", "accept an executor only with its token, or from its container or user on this host, there also without TLS")
	set.PathVar(&f.credential, "credential", "file with the principal and secret to authenticate with")
	set.TextVar(&f.auth, "authenticatee", "authentication mechanism: crammd5 (uses --credential) or a compiled-in one")
	set.DurationVar(&f.backoff.Min, "authentication_timeout_min", "minimum authentication timeout")
	set.DurationVar(&f.backoff.Max, "authentication_timeout_max", "maximum authentication timeout")
	set.DurationVar(&f.backoff.Factor, "authentication_backoff_factor", "maximum random increase of the authentication timeout after a failure; doubles with each one")
	return f
}

func (f *agentAuthFlags) apply(options *node.AgentOptions, log zerolog.Logger) error {
	const file = "http_credentials"
	setup, authorizer, err := f.read(file, "authorizer", log)
	own, wrongOwn := access.NewAuthenticatee(f.auth, f.credential, log)
	ownFlag := "credential"
	if f.auth != access.ByCredential {
		ownFlag = "authenticatee"
	}
	if err = errors.Join(err, inFlag(ownFlag, wrongOwn)); err != nil {
		return err
	}
	options.Access = &access.Guard{Group: access.AgentEndpoints, Prefix: "mesos-agent-", Authorizer: authorizer, Log: log}
	options.Access.Sites = f.site.sites(nodeNames(options.Hostname, options.TLS)...)
	setup.Masters = &access.Masters{}
	options.Masters, options.Access.OpenSandboxes = setup.Masters, hasOriginalName()
	if err = f.closeRealms(options.Access, setup, file, demand{access.Executor, f.executors, "authenticate_http_executors", "jwt"}); err != nil {
		return err
	}
	if f.readWrite && setup.Tokens != nil && !slices.Contains(cli.SplitList(f.schemes), "jwt") {
		// Executors use /api/v1 to launch nested containers.
		options.Access.Authenticators[access.ReadWrite] = append(options.Access.Authenticators[access.ReadWrite], access.ExecutorTokens{Tokens: setup.Tokens})
	}
	options.ExecutorTokens, options.VerifyExecutors = setup.Tokens, f.verify
	options.Wire = &access.Wire{Backoff: f.backoff, Authorizer: authorizer, Own: own}
	return nil
}

// defineRightsFlags defines the flags for the permissions of containers.
func defineRightsFlags(set *flags.Set, options *linux.Options) {
	defer set.Section("Isolation")()
	flags.MessageVar(set, &options.Effective, "effective_capabilities", `default capabilities of containers, in JSON: {"capabilities":["NET_RAW",…]} (with linux/capabilities)`)
	flags.MessageVar(set, &options.Bounding, "bounding_capabilities", "maximum capabilities of containers, in JSON as in --effective_capabilities")
	set.TextVar(&options.SeccompConfigDir, "seccomp_config_dir", "directory with seccomp profiles in Docker's format (with linux/seccomp)")
	set.TextVar(&options.SeccompProfileName, "seccomp_profile_name", "default seccomp profile of containers (with linux/seccomp)")
}

// checkRights rejects flags that would have no effect because their isolator is missing.
func checkRights(set *flags.Set, isolation string) error {
	var errs []error
	for _, flag := range []struct{ name, isolator string }{
		{"effective_capabilities", "linux/capabilities"}, {"bounding_capabilities", "linux/capabilities"},
		{"seccomp_config_dir", "linux/seccomp"}, {"seccomp_profile_name", "linux/seccomp"},
	} {
		errs = append(errs, when(set.Lookup(flag.name).Value.String() != "" && !strings.Contains(isolation, flag.isolator),
			"flag --%s requires %s in --isolation", flag.name, flag.isolator))
	}
	return errors.Join(errs...)
}

// jksMagic is the beginning of keystores created by Java before version 9. Newer ones, and those created by openssl,
// use PKCS #12.
var jksMagic = []byte{0xfe, 0xed, 0xfe, 0xed}

// readKeystore returns the first certificate with a private key in a Java keystore.
func readKeystore(path, password string) (*tls.Certificate, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	open := fromPKCS12
	switch {
	case bytes.HasPrefix(content, jksMagic):
		open = fromJKS
	case bytes.HasPrefix(content, []byte("-----BEGIN ")):
		open = fromPEM
	}
	certificate, err := open(content, password)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return certificate, nil
}

func fromPKCS12(content []byte, password string) (*tls.Certificate, error) {
	key, own, authorities, err := pkcs12.DecodeChain(content, password)
	if err != nil {
		return nil, err
	}
	certificate := &tls.Certificate{PrivateKey: key, Certificate: [][]byte{own.Raw}}
	for _, authority := range authorities {
		certificate.Certificate = append(certificate.Certificate, authority.Raw)
	}
	return certificate, nil
}

// fromPEM reads a certificate chain and its key, which has no password.
func fromPEM(content []byte, _ string) (*tls.Certificate, error) {
	certificate, err := tls.X509KeyPair(content, content)
	return &certificate, err
}

func fromJKS(content []byte, password string) (*tls.Certificate, error) {
	store := keystore.New(keystore.WithOrderedAliases())
	if err := store.Load(bytes.NewReader(content), []byte(password)); err != nil {
		return nil, err
	}
	for _, alias := range store.Aliases() {
		if !store.IsPrivateKeyEntry(alias) {
			continue
		}
		entry, err := store.GetPrivateKeyEntry(alias, []byte(password))
		if err != nil {
			return nil, fmt.Errorf("entry %s: %w", alias, err)
		}
		certificate := &tls.Certificate{}
		if certificate.PrivateKey, err = x509.ParsePKCS8PrivateKey(entry.PrivateKey); err != nil {
			return nil, fmt.Errorf("entry %s: %w", alias, err)
		}
		for _, link := range entry.CertificateChain {
			certificate.Certificate = append(certificate.Certificate, link.Content)
		}
		return certificate, nil
	}
	return nil, errors.New("no certificate with a private key")
}
