package daemon

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/dns"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/messages/units"
)

// defineSessionTimeout defines the flag for all programs that look up the leading master.
func defineSessionTimeout(set *flags.Set, p *time.Duration) {
	*p = zookeeper.DefaultSessionTimeout
	set.DurationVar(p, "zk_session_timeout", "ZooKeeper session timeout")
}

func checkSessionTimeout(timeout time.Duration) error {
	return when(timeout <= 0, "flag --zk_session_timeout=%s: must be greater than zero", units.FormatDuration(timeout))
}

// electionFlags configure the election of masters.
type electionFlags struct {
	candidacy node.Election
	zk        string
	masters   string
	quorum    uint32
}

func defineElectionFlags(set *flags.Set) *electionFlags {
	defer set.Section("High availability")()
	f := &electionFlags{}
	defineSessionTimeout(set, &f.candidacy.SessionTimeout)
	set.TextVar(&f.candidacy.Cluster, "cluster", "cluster name; with --zk, masters with another name are rejected at the same path")
	set.TextVar(&f.zk, "zk", "ZooKeeper URL for leader election and the masters' state: zk://[user:password@]host:port,…/path, or file:///path")
	set.TextVar(&f.masters, "masters", "host:port of all masters, comma-separated, to form a built-in quorum without ZooKeeper")
	set.Uint32Var(&f.quorum, "quorum", "majority of the masters; required with --zk unless --registry=in_memory")
	return f
}

// election returns nil for a single master.
func (f *electionFlags) election() (*node.Election, error) {
	if f.zk == "" {
		return nil, nil
	}
	election := f.candidacy
	election.Quorum = int(f.quorum)
	var err error
	election.Ensemble, err = zookeeper.Parse(f.zk)
	return &election, inFlag("zk", err)
}

// workDirOfMembers is the default log directory for masters with a built-in quorum, so that the command line is the
// same on all hosts.
const workDirOfMembers = "/var/lib/troupe/master"

// members parses --masters and identifies this master in the list by the host's addresses and its port. If no flag sets
// the advertised address, the one in the list is used.
func (f *masterFlags) members(place *node.Place) (*node.Quorum, error) {
	if f.masters == "" {
		return nil, nil
	}
	quorum := &node.Quorum{}
	port := cmp.Or(place.Port, f.port)
	var unknown []string
	for _, address := range cli.SplitList(f.masters) {
		host, text, err := net.SplitHostPort(address)
		number, wrong := strconv.ParseUint(text, 10, 16)
		if err != nil || wrong != nil || host == "" || number == 0 {
			return nil, fmt.Errorf("flag --masters: expected host:port, got %q; list all masters, as in --masters=a:5050,b:5050,c:5050", address)
		}
		if slices.Contains(quorum.Members, address) {
			return nil, fmt.Errorf("flag --masters lists %s twice", address)
		}
		quorum.Members = append(quorum.Members, address)
		if uint16(number) != port {
			continue
		}
		ips, err := net.LookupHost(host)
		if err != nil {
			unknown = append(unknown, host)
		}
		at := slices.IndexFunc(ips, func(ip string) bool { return ip == place.IP || dns.IsOwn(ip) })
		if at < 0 && host != place.Hostname {
			continue
		}
		if quorum.Self != "" {
			return nil, fmt.Errorf("flag --masters: %s and %s are both this host; list each master once", quorum.Self, address)
		}
		quorum.Self = address
		if f.advertisesDetected() && at >= 0 && !net.ParseIP(ips[at]).IsLoopback() {
			place.IP = ips[at]
		}
	}
	if quorum.Self == "" {
		reason := ""
		if len(unknown) > 0 {
			reason = "; can't resolve " + strings.Join(unknown, ", ")
		}
		return nil, fmt.Errorf("flag --masters=%s does not list this master, %s%s. Use the same list for all masters, and name each by an address of "+
			"its host and its --port", f.masters, net.JoinHostPort(place.IP, strconv.Itoa(int(port))), reason)
	}
	return quorum, nil
}
