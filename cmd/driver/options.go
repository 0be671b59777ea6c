package driver

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/user"
	"reflect"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Options configure a framework and its connection to the master. Run requires Info.
//
// Without Wire and HTTP, the framework connects like the commands of troupe: with the address, the credential and the TLS files
// from the environment (MESOS_MASTER, MESOS_PRINCIPAL, MESOS_SECRET), the current context, or the settings of this host.
type Options struct {
	// Info requires a Name. The default for User is the user of this process, as in the driver of Mesos, and root
	// for a framework of a group, whose tasks then run as the user of their image.
	Info *mesos.FrameworkInfo
	// Group is the group to which the framework and its tasks belong, such as /lab/vision; see framework.SetGroup. A deployer of
	// only one group can leave it out, and so can an app with the label TROUPE_FRAMEWORK.
	Group string
	// Master and Context are like the flags --master and --context of the commands. Both can be empty.
	Master, Context string
	// Wire is the address of Troupe masters to connect to through the transport between nodes: any value of the flag
	// --master, such as host:port or zk://host:port/path.
	Wire string
	// TLS is for Wire; nil means unencrypted connections.
	TLS *transport.TLS
	// Credential authenticates the framework to masters reached through Wire; it can be nil. Its principal is the
	// default for the one in Info. HTTP has its own Principal and Secret.
	Credential *access.Credential
	// HTTP connects to any master with the v1 scheduler API. Its Masters can also contain a single source for the
	// leader, as in the flag --master: zk://… or file://….
	HTTP *client.Config
	// Leader provides the leading master for HTTP; nil: according to HTTP.Masters.
	Leader election.Source
	// Listen is the IP:PORT at which the executors of a program reach its scheduler. The default for each part that is omitted, as in
	// ":7000", is the address on the route to the masters, and a free port.
	Listen string
	// ExplicitAcknowledgements requires the scheduler to call Session.Acknowledge for each update. By default, an
	// update is acknowledged after the scheduler has handled it and its stored changes are durable.
	ExplicitAcknowledgements bool
	// StateDir is the directory for the framework ID. If it is empty, the framework gets a new ID each time. After the
	// framework has finished, only a scheduler that implements framework.Outliving can run again with this directory.
	// The same holds after Info.FailoverTimeout, which is 0 by default, so set it.
	StateDir string
	// Prepare opens the adapters to which the framework sends messages. Run calls it before starting the framework's
	// actor. It can be nil.
	Prepare func(messenger actors.Messenger) error
	// Serve opens an interface to the framework, such as an API. Run calls it after starting the framework's actor, and
	// calls the returned function before stopping the actor. It can be nil.
	Serve func(messenger actors.Messenger, framework actors.PID) (stop func(), err error)
	// Recording configures the recording of the framework's messages and effects. A framework on a master's node is
	// part of that node's recording.
	Recording Recording
	// Log receives log messages. By default, warnings are written to standard error, for example if no master answers.
	// Use zerolog.Nop() to disable this.
	Log zerolog.Logger

	// standalone means that the scheduler is not that of a program, and opens no port.
	standalone bool
	// membership is set for the link to the master.
	membership *membership
	// replace replaces adapters in tests of this package; usually nil.
	replace func(name string, adapter actors.Adapter) actors.Adapter
	// openStore opens the common state of all instances; nil means StateDir.
	openStore func() (store statestore.Store, closeStore func() error, err error)
	// contact is notified of messages from the master over HTTP; it can be nil.
	contact *contact
}

// store opens the framework's store; nil if there is none.
func (o Options) store() (statestore.Store, func() error, error) {
	switch {
	case o.openStore != nil:
		return o.openStore()
	case o.StateDir == "":
		return nil, func() error { return nil }, nil
	}
	file, err := statestore.OpenFile(o.StateDir)
	if errors.Is(err, statestore.ErrInUse) {
		err = fmt.Errorf("the scheduler is already running: its state in %s is %w", o.StateDir, statestore.ErrInUse)
	}
	if err != nil {
		return nil, nil, err
	}
	return file, file.Close, nil
}

func (o Options) adapter(name string, adapter actors.Adapter) actors.Adapter {
	if o.replace == nil {
		return adapter
	}
	return o.replace(name, adapter)
}

// withLog sets the default log.
func (o Options) withLog() Options {
	if reflect.DeepEqual(o.Log, zerolog.Logger{}) {
		console := zerolog.ConsoleWriter{Out: os.Stderr, TimeFormat: time.TimeOnly, NoColor: !isatty.IsTerminal(os.Stderr.Fd())}
		o.Log = zerolog.New(console).Level(zerolog.WarnLevel).With().Timestamp().Logger()
	}
	return o
}

// info returns the framework's description, with the current user as the default.
func (o Options) info() (*mesos.FrameworkInfo, error) {
	if o.Info == nil {
		return nil, errors.New("Options.Info is required, with the name of the framework in Name")
	}
	info := proto.CloneOf(o.Info)
	if group := cmp.Or(o.Group, secrets.FrameworkGroup(info), os.Getenv("TROUPE_FRAMEWORK_GROUP")); group != secrets.FrameworkGroup(info) {
		framework.SetGroup(info, group)
	}
	if info.GetUser() == "" && secrets.FrameworkGroup(info) != "" {
		info.User = new("root")
	}
	if info.GetUser() == "" {
		self, err := user.Current()
		if err != nil {
			return nil, fmt.Errorf("Options.Info.User is not set, and the current user is unknown: %w", err)
		}
		info.User = &self.Username
	}
	if info.Principal == nil && o.Credential != nil {
		info.Principal = &o.Credential.Principal
	}
	if err := codec.CheckRequired(info); err != nil {
		return nil, fmt.Errorf("incomplete Options.Info: %w", err)
	}
	return info, nil
}
