package hosts

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/remote"
	"github.com/troupe-project/troupe/messages/pattern"
)

// daemons have a file DAEMON.yaml in /etc/troupe.
var daemons = []string{"master", "agent", "marathon", "chronos", "batch", "lb"}

// settings contains values in YAML, by DAEMON.FLAG.
type settings map[string]string

// defaultSettings are those of all new hosts.
var defaultSettings = settings{"agent.close_private_ports": "true"}

// sharedMark ends each line that --set has written. New hosts copy the marked lines from the host that invites them.
const sharedMark = " # also for hosts that `troupe host add` adds later"

var flagName = pattern.Of(`^[a-z][a-z0-9_]*$`)

// ownFlags differ between hosts. Invite and join set them.
var ownFlags = []string{"ip", "advertise_ip", "hostname", "master", "masters", "https_address"}

// parseSettings reads the values of the flag --set.
func parseSettings(texts []string) (settings, error) {
	parsed := settings{}
	for _, text := range texts {
		name, value, hasValue := strings.Cut(text, "=")
		daemon, flag, _ := strings.Cut(name, ".")
		switch {
		case !hasValue || !slices.Contains(daemons, daemon) || !flagName().MatchString(flag):
			return nil, fmt.Errorf("flag --set=%s: expected DAEMON.FLAG=VALUE, with one of the daemons %s", cli.Printable(name), strings.Join(daemons, ", "))
		case slices.Contains(ownFlags, flag):
			return nil, fmt.Errorf("flag --set=%s: this command sets that flag for each host; to choose their addresses, use --network", name)
		}
		quoted, _ := json.Marshal(value) // A JSON string is also valid YAML.
		parsed[name] = string(quoted)
	}
	return parsed, nil
}

// with returns a copy of s in which the values of others take precedence.
func (s settings) with(others settings) settings {
	all := maps.Clone(s)
	maps.Copy(all, others)
	return all
}

// sharedSettings returns the settings that later hosts get from this machine.
func (m *machine) sharedSettings() settings {
	shared := settings{}
	for _, daemon := range daemons {
		for line := range strings.SplitSeq(m.facts[daemon+".yaml"], "\n") {
			line, isShared := strings.CutSuffix(line, sharedMark)
			if flag, value, _ := strings.Cut(line, ": "); isShared && flagName().MatchString(flag) {
				shared[daemon+"."+flag] = value
			}
		}
	}
	return shared
}

// applyTo returns the content of a daemon's configuration file with the settings, and without earlier values of the same flags. The
// settings come first, so that they are outside the block that invite and join replace.
func (s settings) applyTo(daemon, content string) string {
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if flag, found := strings.CutPrefix(name, daemon+"."); found {
			lines = append(lines, flag+": "+s[name]+sharedMark)
		}
	}
	present := strings.Split(content, "\n")
	if !slices.ContainsFunc(lines, func(line string) bool { return !slices.Contains(present, line) }) {
		return content
	}
	replaced := false
	for _, line := range present {
		if isContinuation := line == "" || line[0] == ' ' || strings.HasPrefix(line, "- "); !isContinuation {
			flag, _, _ := strings.Cut(line, ":")
			replaced = s[daemon+"."+flag] != "" || line == "---"
		}
		if !replaced {
			lines = append(lines, line)
		}
	}
	return strings.TrimSuffix(strings.Join(lines, "\n"), "\n")
}

// writeSettings replaces a configuration file if the new content is valid. It restarts the daemon if the daemon is running.
const writeSettings = `
file=/etc/troupe/$daemon.yaml
trap 'rm -f "$file.new"' EXIT
[ ! -e "$file" ] || cp -p "$file" "$file.new"
printf '%s\n' "$content" > "$file.new"
troupe config check "$daemon" --config="$file.new" --defaults="/usr/share/troupe/$daemon.yaml"
sync "$file.new"
mv "$file.new" "$file"
systemctl try-restart "troupe-$daemon"`

// configure gives an installed machine the settings.
func (m *machine) configure(ctx context.Context, wanted settings) error {
	for _, daemon := range daemons {
		present := m.facts[daemon+".yaml"]
		if content := wanted.applyTo(daemon, present); content != present {
			if _, err := m.Change(ctx, writeSettings, remote.Values{"daemon": daemon, "content": content}); err != nil {
				return fmt.Errorf("configure the %s on %w\nCorrect --set, and repeat the command", daemon, err)
			}
		}
	}
	return nil
}
