package hosts

import (
	"context"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/configfile"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/text"
)

// daemons have a file DAEMON.yaml in /etc/troupe.
var daemons = []string{"master", "agent", "marathon", "chronos", "batch", "lb"}

// settings contains values, by DAEMON.FLAG.
type settings map[string]string

// defaultSettings are those of all new hosts. A snapshot can restore apps from 0.4.0 there, whose private ports must stay closed.
var defaultSettings = settings{"agent.close_private_ports": "true"}

var flagName = pattern.Of(`^[a-z][a-z0-9_]*$`)

// isReserved reports whether invite and join set a flag. They leave behind_nat to an operator who sets it.
func isReserved(daemon, flag string) bool {
	if daemon == "lb" { // It finds the masters in the host's cluster.yaml.
		return flag == "master"
	}
	return flag != "behind_nat" && slices.Contains(configfile.AccessFlags, flag)
}

// parseSettings reads the values of the flag --set.
func parseSettings(texts []string) (settings, error) {
	parsed := settings{}
	for _, given := range texts {
		name, value, hasValue := strings.Cut(given, "=")
		daemon, flag, _ := strings.Cut(name, ".")
		switch {
		case !hasValue || !slices.Contains(daemons, daemon) || !flagName().MatchString(flag):
			return nil, fmt.Errorf("flag --set=%s: expected DAEMON.FLAG=VALUE, with one of the daemons %s", cli.Printable(name), strings.Join(daemons, ", "))
		case isReserved(daemon, flag):
			return nil, fmt.Errorf("flag --set=%s: this command sets the addresses, TLS and authentication of each host; to choose the addresses, use --network", name)
		}
		parsed[name] = value
	}
	return parsed, nil
}

// with returns a copy of s in which the values of others take precedence.
func (s settings) with(others settings) settings {
	all := maps.Clone(s)
	maps.Copy(all, others)
	return all
}

// configFiles returns the names of the daemons' files in /etc/troupe.
func configFiles() (names []string) {
	for _, daemon := range daemons {
		names = append(names, configfile.Paths(daemon+".yaml")...)
	}
	return names
}

// config returns the configuration of a daemon, which reports errors in it. The facts have the files in base64.
func (m *machine) config(daemon string) *configfile.Config {
	contents := map[string]string{}
	for _, name := range configfile.Paths(daemon + ".yaml") {
		content, _ := base64.StdEncoding.DecodeString(m.facts[name])
		contents[name], _ = text.Decode(content)
	}
	return configfile.Parse(daemon+".yaml", contents)
}

// setting returns the value of a flag in a daemon's configuration, or an empty string.
func (m *machine) setting(daemon, flag string) string {
	config := m.config(daemon)
	return config.Own.Over(config.Shared).Over(config.Access).Get(flag)
}

// sharedSettings returns the settings that later hosts get from this machine.
func (m *machine) sharedSettings() settings {
	shared := settings{}
	for _, daemon := range daemons {
		layer := m.config(daemon).Shared
		for _, setting := range layer {
			shared[daemon+"."+setting.Flag] = layer.Get(setting.Flag)
		}
	}
	return shared
}

// inheritable returns the settings for flags that the operator hasn't set on this machine.
func (m *machine) inheritable(all settings) settings {
	unset := maps.Clone(all)
	maps.DeleteFunc(unset, func(name, _ string) bool {
		daemon, flag, _ := strings.Cut(name, ".")
		return m.config(daemon).Own.Has(flag)
	})
	return unset
}

// missing returns the settings for a daemon that the machine doesn't share yet, or that the operator overrides.
func (m *machine) missing(daemon string, wanted settings) (layer configfile.Layer) {
	shared := m.config(daemon).Shared
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		flag, isOfDaemon := strings.CutPrefix(name, daemon+".")
		isShared := shared.Has(flag) && shared.Get(flag) == wanted[name]
		if isOfDaemon && (!isShared || m.setting(daemon, flag) != wanted[name]) {
			layer = layer.With(flag, wanted[name])
		}
	}
	return layer
}

// writeSettings stores settings if the daemon accepts them, and restarts the daemon if it is running.
const writeSettings = `
case $(troupe config set --help 2>&1) in
*"troupe config set"*) printf %s "$content" | troupe config set "$daemon" ;;
*) echo "its version of Troupe is too old for the settings of this command; install a newer package, with troupe host upgrade or --package" >&2; exit 1 ;;
esac`

// configure gives an installed machine the settings.
func (m *machine) configure(ctx context.Context, wanted settings) error {
	for _, daemon := range daemons {
		content, err := m.missing(daemon, wanted).Encode("", "")
		if err == nil && content != "" {
			_, err = m.Change(ctx, writeSettings, remote.Values{"daemon": daemon, "content": content})
		}
		if err != nil {
			return fmt.Errorf("configure the %s on %w\nCorrect this, and repeat the command", daemon, err)
		}
	}
	return nil
}
