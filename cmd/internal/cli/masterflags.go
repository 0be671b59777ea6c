package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/BurntSushi/toml"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/text"
)

// MasterForms describes the values of the flag --master.
const MasterForms = "master address: host:port, a comma-separated list, zk://[user:password@]host:port,…/path, or file:///path"

// MasterFlags select the cluster for a command. The default can be configured.
type MasterFlags struct {
	set     *flags.Set
	Value   *string
	context *string
	// hostFiles contain the cluster address of this host, as configured by packages. The first one with a value is
	// used.
	hostFiles []string
	// hostCluster is the path of HostClusterFile.
	hostCluster string
	// membersFile is the file in which this host's daemons store the current masters, if Find has selected a cluster that
	// can get more of them; otherwise empty.
	membersFile *string
	// defaultCredential is set if Find has given the command the credential of a context or a file of settings.
	defaultCredential *bool
}

// Sources of the address if the flag --master is not set.
const (
	masterVariable  = "MESOS_MASTER"
	contextVariable = "TROUPE_CONTEXT"
	masterDefault   = "127.0.0.1:5050"
)

// DefineMasterFlags defines --master and --context for a command.
func DefineMasterFlags(set *flags.Set) MasterFlags {
	defer set.Section("Cluster connection")()
	return MasterFlags{set: set, hostFiles: []string{"/etc/mesos/masters", "/etc/mesos/zk"}, hostCluster: HostClusterFile, membersFile: new(string),
		defaultCredential: new(bool),
		Value:             set.Text("master", "", "master address: host:port,… or zk://host:port,…/path (default: "+masterVariable+", the context, or this host's)"),
		context:           set.Text("context", "", "name of the context to use (default: "+contextVariable+", or the current one)"),
	}
}

// Find sets the default of the flag if necessary. It returns the source of the value; empty if the user specified it.
func (p MasterFlags) Find() (origin string, err error) {
	if origin, err = p.find(); err == nil {
		name := annotation(p.set, nameKey)
		target.FromUserSettings.Store(name != "")
		target.Select(target.Cluster, Printable(cmp.Or(name, WithoutLogin(*p.Value))))
	}
	return origin, err
}

func (p MasterFlags) find() (origin string, err error) {
	named := cmp.Or(*p.context, os.Getenv(contextVariable))
	if p.set.Changed("master") {
		if *p.Value == "" {
			return "", UsageError{Err: fmt.Errorf("flag --master is empty; leave it out to take the default")}
		}
		if *p.context != "" {
			return "", UsageError{Err: fmt.Errorf("flags --master and --context can't be used together")}
		}
		return "", nil
	}
	if named != "" && named == p.hostCluster { // Commands that change this host's cluster must not follow the user's contexts.
		*p.context = ""
		return p.inHostCluster()
	}
	if *p.context == "" && isSetButEmpty(contextVariable) {
		return "", emptyVariable(contextVariable)
	}
	if value := os.Getenv(masterVariable); value != "" && named == "" {
		if p.set.Changed("credential") {
			value, _ = cutLogin(value)
		}
		if err := p.set.Set("master", value); err != nil {
			return "", UsageError{Err: fmt.Errorf("environment variable %s: %w", masterVariable, err)}
		}
		return "from " + masterVariable, nil
	}
	if named == "" && isSetButEmpty(loginVariable) {
		return "", emptyVariable(loginVariable)
	}
	if line := os.Getenv(loginVariable); line != "" && named == "" {
		return "from " + loginVariable, p.inLogin(line)
	}
	if found, err := p.inContext(named); err != nil || found != "" {
		return "from context " + found, err
	}
	if master, path, err := readMesosConfig(); err != nil || master != "" {
		return "from " + path, cmp.Or(err, p.apply(map[string]string{"master": master}))
	}
	for _, path := range p.hostFiles {
		if content, err := os.ReadFile(path); err == nil && len(content) > 0 {
			*p.Value = "file://" + path
			return "from " + path, nil
		}
	}
	return p.inHostCluster()
}

// isSetButEmpty reports whether a variable has lost its value, like a secret that a CI system withholds. The next source of settings
// could be another cluster, or a credential with more rights.
func isSetButEmpty(variable string) bool {
	value, isSet := os.LookupEnv(variable)
	return isSet && strings.TrimSpace(value) == ""
}

func emptyVariable(name string) error {
	return UsageError{Err: fmt.Errorf("environment variable %s is empty; give it a value, or run `unset %[1]s`", name)}
}

// inHostCluster selects the cluster in HostClusterFile, or the default address if that file names no master.
func (p MasterFlags) inHostCluster() (origin string, err error) {
	if values, err := readHostCluster(p.hostCluster); err != nil || values["master"] != "" {
		if values["ssl_ca_file"] != "" { // set by `troupe invite` and `troupe join`
			*p.membersFile = hostMembersFile(p.hostCluster)
		}
		return "from " + p.hostCluster, cmp.Or(err, p.apply(values))
	}
	*p.Value = masterDefault
	return "default; set --master to use another, or create a cluster with `troupe host add`", nil
}

// Configured reports whether Find has found a cluster, or only used the default address.
func (p MasterFlags) Configured() bool { return p.set.Changed("master") || *p.Value != masterDefault }

// inContext reads the master and its connection settings from a context, unless other settings take precedence. It
// returns the name of the context; empty if there is none.
func (p MasterFlags) inContext(name string) (string, error) {
	contexts, err := ReadContexts()
	if err != nil {
		return "", err
	}
	if name = cmp.Or(name, contexts.Current); name == "" {
		return "", nil
	}
	values, err := contexts.Get(name)
	if err != nil {
		return "", err
	}
	if values["master"] == "" {
		return "", fmt.Errorf("context %s has no master; run `troupe context set %s --master=…`", name, name)
	}
	if err := p.apply(values); err != nil {
		return "", fmt.Errorf("context %s: %w", name, err)
	}
	*p.context = "" // It is now in --master.
	p.annotate(nameKey, name)
	if name == contexts.Current && cmp.Or(os.Getenv(contextVariable), name) == name && os.Getenv(masterVariable)+os.Getenv(loginVariable) == "" {
		target.SetContext("")
	} else {
		target.SetContext(Printable(name))
	}
	return name, nil
}

// apply sets the master, and connection settings that have no value yet. Their credential is only a default.
func (p MasterFlags) apply(values map[string]string) (err error) {
	if master, hasLogin := cutLogin(values["master"]); hasLogin || values["credential"] != "" {
		if *p.defaultCredential, err = needsDefault(p.set); err != nil {
			return err
		}
		if !*p.defaultCredential {
			values = maps.Clone(values)
			values["master"] = master
			delete(values, "credential")
		}
	}
	p.annotate(publicSetting, values[publicSetting])
	for flag, value := range values {
		known := p.set.Lookup(flag)
		if known == nil || flag == publicSetting || flag != "master" && known.Value.String() != "" && known.Value.String() != "false" {
			continue
		}
		if err := p.set.Set(flag, value); err != nil {
			return fmt.Errorf("flag --%s: %w", flag, err)
		}
	}
	return nil
}

// Leader returns the leading master.
func (p MasterFlags) Leader(ctx context.Context, way AccessFlags) (Endpoint, error) {
	leader, _, err := p.Detect(ctx, way)
	return leader, err
}

// Detect also returns the information about the leader that is available without connecting to it: everything with
// ZooKeeper, otherwise its address.
func (p MasterFlags) Detect(ctx context.Context, way AccessFlags) (Endpoint, *mesos.MasterInfo, error) {
	origin, err := p.Find()
	if err != nil {
		return Endpoint{}, nil, err
	}
	access, err := way.Access()
	if err != nil {
		return Endpoint{}, nil, err
	}
	source, err := p.Source(access)
	if err != nil {
		return Endpoint{}, nil, UsageError{Err: err}
	}
	info, err := detect(ctx, source)
	if err != nil {
		if origin != "" {
			err = fmt.Errorf("%w (%s)", err, origin)
		}
		return Endpoint{}, nil, err
	}
	leader, err := access.Endpoint(addressOf(info))
	leader.origin = origin
	leader.leading = &leading{find: func(ctx context.Context) (Endpoint, error) { return p.Leader(ctx, way) }}
	leader.leading.address.Store(&leader.Address)
	target.SetHosts(func() []*local.JoinedHost {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), namesTimeout)
		defer cancel()
		records := &local.SetJoinedHosts{}
		_ = leader.Get(ctx, local.HostRecordsPath, records) // Without records, messages have the hostnames.
		return records.Hosts
	})
	return leader, info, err
}

// namesTimeout limits how long a message waits for the names of hosts.
const namesTimeout = 5 * time.Second

// Source returns the source for the leading master, according to --master. Call Find first.
func (p MasterFlags) Source(access Access) (election.Source, error) {
	return election.ParseSource(*p.Value, election.SourceOptions{
		Client: access.Client, TLS: access.Scheme == "https", Follow: *p.membersFile != "", MastersFile: *p.membersFile,
	})
}

func (p MasterFlags) source(way AccessFlags) (election.Source, Access, error) {
	access, err := way.Access()
	if err != nil {
		return nil, access, err
	}
	source, err := p.Source(access)
	return source, access, err
}

// AwaitOtherLeader returns nil when another master becomes the leader, or the reason why ctx has ended. Call Leader
// first.
func (p MasterFlags) AwaitOtherLeader(ctx context.Context, way AccessFlags, leader Endpoint, log zerolog.Logger) error {
	source, _, err := p.source(way)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for now := range source.Watch(ctx, log) {
		if now.Leader != nil && addressOf(now.Leader) != leader.Address {
			return nil
		}
	}
	return context.Cause(ctx)
}

func addressOf(master *mesos.MasterInfo) string {
	return net.JoinHostPort(master.GetHostname(), strconv.Itoa(int(master.GetPort())))
}

// Likely returns addresses where masters may answer while there is no leader. Call Leader first.
func (p MasterFlags) Likely(way AccessFlags) ([]Endpoint, error) {
	source, access, err := p.source(way)
	if err != nil {
		return nil, err
	}
	var masters []Endpoint
	for _, address := range election.Likely(source) {
		masters = append(masters, Endpoint{Access: access, Address: address})
	}
	return masters, nil
}

// MastersOverHTTP returns the addresses in the flag --master, or the single source for the leader.
func MastersOverHTTP(text string) []string {
	if strings.Contains(text, "://") {
		return []string{text}
	}
	return SplitList(text)
}

// mesosConfig is the part of the configuration file of Mesos' command line tool that contains the master's address.
type mesosConfig struct {
	Master struct {
		Address           string
		Principal, Secret string
		ZooKeeper         struct {
			Addresses []string
			Path      string
		}
	}
}

// readMesosConfig returns the master in the user's file, in the format of --master, and the path of the file. Both are
// empty if there is none.
func readMesosConfig() (master, path string, err error) {
	path = os.Getenv("MESOS_CLI_CONFIG")
	if home, err := os.UserHomeDir(); path == "" && err == nil {
		path = filepath.Join(home, ".mesos", "config.toml")
	}
	content, err := text.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return "", "", nil
	}
	if err != nil {
		return "", "", err
	}
	var config mesosConfig
	if _, err := toml.Decode(content, &config); err != nil {
		return "", "", fmt.Errorf("%s: %w", path, err)
	}
	its := config.Master
	switch {
	case len(its.ZooKeeper.Addresses) > 0:
		return "zk://" + strings.Join(its.ZooKeeper.Addresses, ",") + "/" + strings.TrimPrefix(its.ZooKeeper.Path, "/"), path, nil
	case its.Address == "":
		return "", "", nil
	case its.Principal != "":
		return url.UserPassword(its.Principal, its.Secret).String() + "@" + strings.TrimPrefix(its.Address, "http://"), path, nil
	}
	return its.Address, path, nil
}
