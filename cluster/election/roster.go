package election

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/text"
)

// Roster returns the host:port addresses of all current masters of a source. For ZooKeeper, the leader is first.
func Roster(ctx context.Context, source Source, log zerolog.Logger) ([]string, error) {
	z, inZooKeeper := source.(inZooKeeper)
	if l, isList := source.(list); isList {
		if known := l.roster(log); known.members != nil {
			return known.members, nil
		}
	}
	if !inZooKeeper {
		return strings.Split(source.String(), ","), nil
	}
	return RosterAt(ctx, z.ensemble, z.timeout, log)
}

// RosterAt returns the masters at a ZooKeeper ensemble.
func RosterAt(ctx context.Context, ensemble zookeeper.Ensemble, timeout time.Duration, log zerolog.Logger) ([]string, error) {
	session, err := zookeeper.Open(ctx, ensemble, timeout, log)
	if err != nil {
		return nil, err
	}
	defer session.Close()
	children, _, err := session.Conn.Children(ensemble.Path)
	if err != nil {
		return nil, fmt.Errorf("list masters at %s: %w", ensemble, zookeeper.Explain(err))
	}
	var roster []string
	for _, one := range members(children) {
		data, _, err := session.Conn.Get(path.Join(ensemble.Path, one.name))
		if err != nil {
			continue // It was deleted in the meantime.
		}
		if info, err := one.decode(data); err == nil {
			roster = append(roster, actors.AddressOf(info.GetPid()))
		}
	}
	return roster, nil
}

// Listed returns the known masters of a source whose masters report the leader. It is false for ZooKeeper and a single
// configured master.
func Listed(source Source) (addresses []string, ok bool) {
	l, ok := source.(list)
	if !ok {
		return nil, false
	}
	return l.known(), true
}

// known returns the configured masters, followed by stored ones.
func (l list) known() []string { return union(l.addresses, l.roster(zerolog.Nop()).members) }

// masterPort is the default port of masters.
const masterPort = "5050"

// Likely returns addresses at which masters may respond while no leader is known: those of the source, or for ZooKeeper
// the hosts of its servers, which often run masters, too.
func Likely(source Source) []string {
	switch source := source.(type) {
	case fixed:
		return []string{string(source)}
	case list:
		return source.known()
	case inZooKeeper:
		var addresses []string
		for _, server := range source.ensemble.Servers {
			if host, _, err := net.SplitHostPort(server); err == nil {
				addresses = append(addresses, net.JoinHostPort(host, masterPort))
			}
		}
		return addresses
	}
	return nil
}

// roster is the list of masters that a list source queries. Masters with a built-in quorum report its members, which
// replace the configured ones when masters are added and removed.
type roster struct {
	configured []string
	members    []string // the last reported masters
	file       string
	warned     bool // of a former cluster, since the last leader was found
}

// roster returns the list with the stored members.
func (l list) roster(log zerolog.Logger) *roster {
	known := &roster{configured: l.addresses, file: l.options.MastersFile}
	known.load(log)
	return known
}

// all returns the reported masters, followed by the configured ones as a fallback.
func (r *roster) all() []string { return union(r.members, r.configured) }

func union(first, then []string) []string {
	all := slices.Clone(first)
	for _, address := range then {
		if !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	return all
}

// learn adopts and stores a list of members, together with the configured list that it replaces.
func (r *roster) learn(list string, log zerolog.Logger) {
	if list == "" || list == strings.Join(r.members, ",") {
		return
	}
	r.members = strings.Split(list, ",")
	if r.file == "" {
		return
	}
	content := strings.Join(r.configured, ",") + "\n" + list + "\n"
	if err := durable.WriteFile(r.file, []byte(content), 0o644); err != nil && !errors.Is(err, fs.ErrPermission) {
		log.Warn().Err(err).Msg("failed to store the current masters")
	}
}

// load reads the stored members. They are ignored if the configured list has changed.
func (r *roster) load(log zerolog.Logger) {
	if r.file == "" {
		return
	}
	content, err := text.ReadFile(r.file)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			log.Warn().Err(err).Msg("failed to read the stored masters")
		}
		return
	}
	lines := strings.Split(content, "\n")
	if len(lines) > 1 && lines[0] == strings.Join(r.configured, ",") && lines[1] != "" {
		r.members = strings.Split(lines[1], ",")
	}
}
