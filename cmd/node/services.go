package node

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/cluster/units"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// termServices are the services that have connected to a master in its current term, and those of the last leader. The
// registry contains them for the next leader.
type termServices struct {
	*operator.Services
	registrar actors.PID
	began     time.Time

	mu     sync.Mutex           // held while stored is read or written
	stored *local.KnownServices // nil: not read yet
	// outdated lists the servers that prevent the first use of the network, as last sent to the master. mu protects it.
	outdated string
	// masters contains the masters that were last asked for their versions; nil before that.
	masters atomic.Pointer[[]*local.ServerVersion]
}

// expectedReturn is the time after a master change in which services connect again.
const expectedReturn = 30 * time.Second

// missingServices finds disconnected services and an unfinished upgrade, and stores the known services with their
// versions. It finds nothing while another master leads.
func (f *front) missingServices(ctx context.Context) []*trouble.Trouble {
	term := f.services.Load()
	if term == nil {
		return nil
	}
	term.mu.Lock()
	defer term.mu.Unlock()
	if !f.readServices(ctx, term) {
		return nil
	}
	f.askMasters(ctx, term)
	now, found := &local.KnownServices{}, unfinishedUpgrade(term.versions(""))
	for _, one := range term.All() {
		known := &local.KnownService{Name: one.Name, Version: one.Version}
		if !one.Since.IsZero() {
			known.LeftNanos = one.Since.UnixNano()
			if missing := missingService(one); missing != nil {
				found = append(found, missing)
			}
		}
		now.Services = append(now.Services, known)
	}
	if !proto.Equal(now, term.stored) {
		answer, err := f.node.runtime.Messenger().Ask(ctx, term.registrar, &local.ApplyRegistryOperation{Operation: &local.ApplyRegistryOperation_SetServices{SetServices: now}})
		if applied, ok := answer.(*local.RegistryOperationApplied); err == nil && ok && applied.Error == "" {
			term.stored = now
		}
	}
	return found
}

// readServices adds the services that the last leader knew, once. It returns false if the registry is not available yet.
func (f *front) readServices(ctx context.Context, term *termServices) bool {
	if term.stored != nil {
		return true
	}
	answer, err := f.node.runtime.Messenger().Ask(ctx, term.registrar, &local.ListServices{})
	stored, ok := answer.(*local.KnownServices)
	if err != nil || !ok {
		return false
	}
	term.stored = stored
	var expected []trouble.Missing
	for _, one := range stored.Services {
		known := trouble.Missing{Name: one.Name, Version: one.Version}
		if one.LeftNanos != 0 {
			known.Since = time.Unix(0, one.LeftNanos)
		}
		expected = append(expected, known)
	}
	term.Expect(expected, term.began.Add(expectedReturn))
	return true
}

// missingService returns nil if the name is not one of a known type.
func missingService(gone trouble.Missing) *trouble.Trouble {
	at := strings.LastIndexByte(gone.Name, ' ')
	host, _, err := net.SplitHostPort(gone.Name[at+1:])
	if at < 0 || err != nil {
		return nil
	}
	name, address := text.FirstLine(gone.Name[:at]), text.FirstLine(gone.Name[at+1:])
	found := &trouble.Trouble{Severity: trouble.Severity_WARNING, Since: float64(gone.Since.UnixMicro()) / 1e6}
	if name == "dns" {
		found.Kind, found.Next = "dns_gone", text.ShellLine("ssh", host, "systemctl status "+units.Of("dns"))
		found.Text = "DNS server " + address + " is disconnected; its clients can't resolve tasks (if it was removed, this message ends after a day)"
		return found
	}
	framework, isInstance := strings.CutPrefix(name, operator.InstanceService)
	if !isInstance {
		return nil
	}
	found.Kind, found.Next = "instance_missing", text.ShellLine("ssh", host, text.ShellLine("systemctl", "status", units.Of(framework)))
	found.Text = fmt.Sprintf("instance of %s on %s doesn't respond and can't take over (if it was removed, this message ends after a day)", framework, host)
	return found
}
