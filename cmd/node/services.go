package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api"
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
	kindOf    func(framework string) string

	mu     sync.Mutex           // held while stored is read or written
	stored *local.KnownServices // nil: not read yet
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
	found := append(unfinishedUpgrade(term.versions("")), tooOldInstances(term.All())...)
	for _, one := range term.All() {
		if missing := missingService(one); missing != nil {
			found = append(found, missing)
		} else if isLongMissing(one) { // It is a master or an unknown client. Neither has a problem here that its removal would resolve.
			term.Update(func(known *trouble.Services) { known.Stopped(one.Name) })
		}
	}
	f.storeServices(ctx, term, term.All()) // After an error, the next check tries again.
	return found
}

// upgradeWait is how long a missing server of an earlier version prevents the use of new features.
const upgradeWait = 24 * time.Hour

func isLongMissing(one trouble.Missing) bool {
	return !one.Since.IsZero() && time.Since(one.Since) > upgradeWait
}

// storeServices writes the services to the registry, if they have changed. The caller holds term.mu.
func (f *front) storeServices(ctx context.Context, term *termServices, all []trouble.Missing) error {
	next := &local.KnownServices{}
	for _, one := range all {
		known := &local.KnownService{Name: one.Name, Version: one.Version}
		if !one.Since.IsZero() {
			known.LeftNanos = one.Since.UnixNano()
		}
		next.Services = append(next.Services, known)
	}
	if proto.Equal(next, term.stored) {
		return nil
	}
	answer, err := f.node.runtime.Messenger().Ask(ctx, term.registrar, &local.ApplyRegistryOperation{Operation: &local.ApplyRegistryOperation_SetServices{SetServices: next}})
	if err != nil {
		return err
	}
	if applied, ok := answer.(*local.RegistryOperationApplied); !ok || applied.Error != "" {
		return fmt.Errorf("the registrar has refused the services: %s", applied.GetError())
	}
	term.stored = next
	return nil
}

// forgetService implements api.MasterConfig.ForgetService.
func (f *front) forgetService(ctx context.Context, service, host string) (found bool, err error) {
	term := f.services.Load()
	if term == nil {
		return false, errors.New("this master no longer leads")
	}
	term.mu.Lock()
	defer term.mu.Unlock()
	if !f.readServices(ctx, term) {
		return false, errors.New("the masters' state is not available")
	}
	// An instance at the former address of a host can't return, although it may not count as missing yet.
	records, _ := f.hosts.records() // Without them, only missing services are forgotten.
	isVacant := len(records) > 0 && !slices.ContainsFunc(records, func(record *local.JoinedHost) bool { return isKnownAs(record, host) })
	isRemoved := func(one trouble.Missing) bool {
		name := parseServiceName(one.Name)
		isChosen := name.host == host && (name.service == service || service == api.AllServices)
		return isChosen && (!one.Since.IsZero() || name.isInstance && isVacant)
	}
	all := term.All()
	if !slices.ContainsFunc(all, isRemoved) {
		return false, nil
	}
	if err := f.storeServices(ctx, term, slices.DeleteFunc(all, isRemoved)); err != nil {
		return false, err
	}
	term.Update(func(known *trouble.Services) {
		for _, one := range known.All(time.Now()) {
			if isRemoved(one) {
				known.Stopped(one.Name)
			}
		}
	})
	return true, nil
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

// serviceName contains the parts of the name of a DNS server or of a framework's instance.
type serviceName struct {
	// service is "dns" or the name of the framework.
	service       string
	isInstance    bool
	address, host string
}

// parseServiceName returns the zero value for other names.
func parseServiceName(name string) serviceName {
	at := strings.LastIndexByte(name, ' ')
	host, _, err := net.SplitHostPort(name[at+1:])
	if at < 0 || err != nil {
		return serviceName{}
	}
	service, isInstance := strings.CutPrefix(text.FirstLine(name[:at]), operator.InstanceService)
	if !isInstance && service != "dns" {
		return serviceName{}
	}
	return serviceName{service, isInstance, text.FirstLine(name[at+1:]), host}
}

// missingService returns nil unless a service is missing, and its name is one of a known type.
func missingService(gone trouble.Missing) *trouble.Trouble {
	name := parseServiceName(gone.Name)
	if gone.Since.IsZero() || name.service == "" {
		return nil
	}
	found := &trouble.Trouble{
		Kind: "dns_gone", Severity: trouble.Severity_WARNING, Since: float64(gone.Since.UnixMicro()) / 1e6, Hosts: []string{name.host}, Unit: units.Of(name.service),
		Text: "DNS server " + name.address + " is disconnected; its clients can't resolve tasks",
	}
	if name.isInstance {
		found.Kind, found.Text = "instance_missing", fmt.Sprintf("instance of %s on %s doesn't respond and can't take over", name.service, name.host)
	}
	found.Text += " (if it was removed, use `" + text.ShellLine("troupe", "forget", name.service, name.host) + "`)"
	found.Next = text.ShellLine("ssh", name.host, text.ShellLine("systemctl", "status", found.Unit))
	return found
}
