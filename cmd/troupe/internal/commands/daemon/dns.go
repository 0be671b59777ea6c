package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	clusterapi "github.com/troupe-project/troupe/cluster/api"
	"github.com/troupe-project/troupe/cluster/dns"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/messages/text"
)

func newDNSCommand(line []string) *cobra.Command {
	command := &cobra.Command{
		Use:   "dns",
		Short: "Serve DNS names for tasks, agents and masters, as Mesos-DNS does",
		Long: `Serve DNS names for tasks, agents and masters: web.marathon.mesos resolves to the tasks named web of the framework marathon, and
_web._tcp.marathon.mesos to their ports. A name exists while its task runs.

Settings come from flags or from a config.json of Mesos-DNS; flags take precedence.`,
		Example: `  troupe dns --master=10.0.0.1:5050 --port=8053 --listener=0.0.0.0 --http_listener=127.0.0.1
  dig -p 8053 @127.0.0.1 leader.mesos`,
		Args: cli.NoArguments,
	}
	if onlyListed(command, line) {
		return command
	}
	f := newDNSFlags(flags.On(command.Flags()))
	version := cli.DefineVersionFlag(f.set)
	command.RunE = func(command *cobra.Command, _ []string) error {
		if *version {
			return cli.PrintMesosVersion(command)
		}
		unknown, err := f.complete()
		if err == nil {
			err = f.checkListeners()
		}
		if err != nil {
			return cli.UsageError{Err: err}
		}
		log, _, err := f.open("dns")
		if err != nil {
			return cli.UsageError{Err: err}
		}
		for _, setting := range unknown {
			log.Warn().Msg(setting)
		}
		surviveHangup(log)
		node.LimitHeap()
		return f.run(command.Context(), log, func(*dns.Server, net.Listener) {})
	}
	return command
}

// run answers queries until ctx ends, and calls tell once the names of the cluster are known. Other names are resolved
// before that, since this may be the only name server of the masters' hosts.
func (f *dnsFlags) run(ctx context.Context, log zerolog.Logger, tell func(server *dns.Server, pages net.Listener)) error {
	server := dns.NewServer(f.config)
	var pages net.Listener
	if f.config.DNSOn {
		if err := server.Listen(dns.Address(f.config.Listener, f.config.Port)); err != nil {
			return &listenError{"DNS", err, "--listener and --port"}
		}
	}
	if f.config.HTTPOn {
		var err error
		if pages, err = net.Listen("tcp", dns.Address(f.config.HTTPListener, f.config.HTTPPort)); err != nil {
			return &listenError{"the API", err, "--http_listener and --http_port"}
		}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if f.config.DNSOn {
		log.Info().Str("address", server.Address()).Str("domain", f.config.Domain).Msg("DNS is up")
		go func() { cancel(server.Serve(ctx)) }()
	}
	follower := &dnsFollower{dnsFlags: f, zone: server.Zone, log: log, loaded: make(chan struct{})}
	go func() { cancel(follower.run(ctx)) }()
	select {
	case <-follower.loaded:
	case <-ctx.Done():
		return ended(context.Cause(ctx))
	}
	if f.config.HTTPOn {
		log.Info().Str("address", pages.Addr().String()).Msg("the API of DNS is up")
		api := clusterapi.Server(f.site.protect(server.API(f.config, cli.Build().Version), log))
		defer api.Close()
		go func() { cancel(api.Serve(pages)) }()
	}
	tell(server, pages)
	<-ctx.Done()
	return ended(context.Cause(ctx))
}

// renamedSettings are settings of Mesos-DNS with other names in Troupe.
var renamedSettings = map[string]string{
	"zk": "master", "mesoshttpson": "ssl_enabled", "cacertfile": "ssl_ca_file", "certfile": "ssl_cert_file", "keyfile": "ssl_key_file",
}

// readDNSConfig sets flags from a config.json unless the command line sets them. Refused reports invalid values. It
// returns unknown settings, which Mesos-DNS ignores.
func readDNSConfig(set *flags.Set, path string) (unknown []string, err error) {
	content, err := text.ReadFile(path)
	if err == nil {
		content, err = text.DecodeJSON([]byte(content))
	}
	if err != nil {
		return nil, fmt.Errorf("flag --config=%s: %w", path, err)
	}
	byKey := map[string]string{}
	set.VisitAll(func(flag *pflag.Flag) { byKey[settingKey(flag.Name)] = flag.Name })
	maps.Copy(byKey, renamedSettings)
	decoder := json.NewDecoder(strings.NewReader(content))
	if start, err := decoder.Token(); err != nil || start != json.Delim('{') {
		return nil, fmt.Errorf("flag --config=%s: expected an object, {…}", path)
	}
	masters := ""
	for decoder.More() {
		key, _ := decoder.Token()
		place := fmt.Sprintf("%s:%d: %s", path, 1+strings.Count(content[:decoder.InputOffset()], "\n"), key)
		var value any
		if err := decoder.Decode(&value); err != nil {
			return nil, fmt.Errorf("%s: %w", place, err)
		}
		name, known := byKey[settingKey(key.(string))]
		switch given := settingValue(value); {
		case settingKey(key.(string)) == "ns" || value == nil || name == "master" && given == "":
			// The example configuration of Mesos-DNS contains this obsolete setting.
		case !known:
			unknown = append(unknown, place+": unknown setting"+cli.DidYouMean(key.(string), slices.Collect(maps.Keys(byKey))))
		default:
			if err := set.SetFrom(place, name, given); err != nil {
				return nil, err
			}
			if name == "masters" {
				masters = given
			}
		}
	}
	if masters != "" && !set.Lookup("master").Changed {
		return unknown, set.SetFrom(path, "master", masters)
	}
	return unknown, nil
}

// settingKey normalizes a name: Mesos-DNS ignores case and underscores.
func settingKey(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

// settingValue converts a value to the command line format.
func settingValue(value any) string {
	switch value := value.(type) {
	case string:
		return value
	case []any:
		items := make([]string, len(value))
		for i, item := range value {
			items[i] = settingValue(item)
		}
		return strings.Join(items, ",")
	}
	written, _ := json.Marshal(value)
	return string(written)
}
