package invitation

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/internal/modeltest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
)

// Hosts join, renew their certificates and are revoked, while masters crash, are cut off and fail over, and while the registry
// and the masters' directories return to backups. The checks are:
//
//   - revoked: a master that has received a revocation, or was elected after it, refuses all that the host has got with earlier invitations
//   - spread: after the faults, all masters do
func TestModel(t *testing.T) { modeltest.Check(t, modelBug{}.run) }

// modelBug is an error in a master. It exists only in this test.
type modelBug struct {
	skipsRecovery, trustsRegistry, keepsInvitations, neverSynchronizes bool
}

func TestInjectedModelBugsAreDetected(t *testing.T) {
	hosttest.Slow(t, "simulation")
	for name, test := range map[string]struct {
		check string
		bug   modelBug
	}{
		"leads without the revocations in the registry": {"revoked", modelBug{skipsRecovery: true}},
		"replaces its copy by a restored registry":      {"revoked", modelBug{trustsRegistry: true}},
		"keeps invitations after a revocation":          {"revoked", modelBug{keepsInvitations: true}},
		"exchanges its copy only for commands":          {"spread", modelBug{neverSynchronizes: true}},
	} {
		t.Run(name, func(t *testing.T) { modeltest.Detect(t, test.check, test.bug.run, modelBug{}.run) })
	}
}

func TestRenewalsDuringRevocation(t *testing.T) {
	failure, history := modeltest.Run(t, 1, func(w *modeltest.World) {
		m := newModel(w, modelBug{}, 3)
		for _, master := range m.masters {
			m.join(m.invite(m.masters[0]), modelHosts[0], 100)
			m.Sleep(100 * time.Millisecond)
			m.revoke(master, modelHosts[0])
			m.Settle()
		}
		if m.check(); len(m.revocations) < len(m.masters) {
			t.Error("a revocation has failed")
		}
	})
	if failure != "" {
		t.Errorf("%s\n%s", history, failure)
	}
}

// Two revocations of a host within one second can have the same time. The second one changes no list, but must end the invitations.
func TestEqualRevocations(t *testing.T) {
	failure, history := modeltest.Run(t, 1, func(w *modeltest.World) {
		m := newModel(w, modelBug{}, 3)
		leader, standby, host := m.masters[0], m.masters[1], modelHosts[0]
		m.join(m.invite(standby), host, 0)
		m.Sleep(2 * time.Second)
		all, err := standby.server.current()
		m.Must(err)
		_, err = standby.server.merge(revoked(all[host], time.Now()))
		m.Must(err)
		token := m.invite(standby)
		m.revoke(leader, host)
		m.Settle()
		m.join(token, host, 0)
		m.Settle()
		if m.check(); len(m.revocations) == 0 {
			t.Error("the revocation has failed")
		}
	})
	if failure != "" {
		t.Errorf("%s\n%s", history, failure)
	}
}

type model struct {
	*modeltest.World
	bug     modelBug
	masters []*modelMaster
	// leader is the process that can write the registry; nil if there is none.
	leader   *modelProcess
	registry list
	backups  []list

	tokens      []modelToken
	members     []*modelMember
	revocations []*modelRevocation
	// joining avoids a wait for Server.naming, during which the virtual clock would stop.
	joining bool
}

type modelMaster struct {
	*modeltest.Host
	*modelProcess // the current or last one
}

type modelToken struct {
	Token
	master  *modelMaster
	created time.Time
}

// modelMember is the result of a join.
type modelMember struct {
	*Membership
	certificate    *x509.Certificate
	invited, began time.Time
}

// modelRevocation is one that was acknowledged.
type modelRevocation struct {
	host  *local.JoinedHost
	began time.Time
	// restored is the time of the first later restore of the registry; zero if there was none.
	restored time.Time
	// known contains the masters that must apply it.
	known map[*modelMaster]bool
}

// modelHosts are both names and addresses, so a join needs no DNS.
var modelHosts = []string{"192.0.2.1", "192.0.2.2"}

func (bug modelBug) run(w *modeltest.World) {
	m := newModel(w, bug, modeltest.Pick(w, []int{3, 3, 3, 5}))
	const rounds, steps = 4, 30
	for range rounds {
		m.Disturb()
		for range steps {
			m.step()
			m.Pause()
			m.check()
		}
		m.Settle()
		m.restoreSomething()
	}
	m.Heal()
	for _, master := range m.masters {
		m.start(master)
	}
	m.elect(modeltest.Pick(w, m.masters))
	for _, master := range slices.Concat(m.masters, m.masters) {
		master.follows = m.leader
		m.synchronize(master)
		m.Settle()
	}
	for _, r := range m.revocations {
		for _, master := range m.masters {
			m.checkRefusal("spread", master, r)
		}
	}
}

func newModel(w *modeltest.World, bug modelBug, size int) *model {
	m := &model{World: w, bug: bug, registry: list{}, backups: []list{{}}}
	for i := range size {
		master := &modelMaster{Host: w.AddHost()}
		if m.masters = append(m.masters, master); i > 0 {
			w.Must(os.CopyFS(master.Dir, os.DirFS(m.masters[0].Dir)))
		}
		m.start(master)
		master.BackUp()
	}
	m.elect(m.masters[0])
	for _, master := range m.masters {
		master.follows = m.leader
	}
	return m
}

func (m *model) start(master *modelMaster) {
	master.Start(func(ctx context.Context, client *http.Client) http.Handler {
		directory := Directory(master.Dir)
		hosts, err := directory.Hosts(zerolog.Nop())
		m.Must(err)
		p := &modelProcess{model: m, address: master.Address, ctx: ctx, client: client}
		p.server, master.modelProcess = &Server{Directory: directory, Hosts: hosts, Log: zerolog.Nop(), Cluster: p}, p
		return p.server
	})
}

func (m *model) step() {
	master, host := modeltest.Pick(m.World, m.masters), modeltest.Pick(m.World, modelHosts)
	switch choice := m.Dice.IntN(20); {
	case !master.Running():
		m.start(master)
	case choice < 2 || len(m.tokens) == 0:
		m.tokens = append(m.tokens, m.invite(master))
	case choice < 9:
		m.join(m.tokens[len(m.tokens)-1-m.Dice.IntN(min(len(m.tokens), 2))], host, 0)
	case choice < 10:
		m.revoke(master, host)
	case choice < 11: // The host renews its certificate during its revocation.
		m.join(m.tokens[len(m.tokens)-1], host, 4)
		m.Sleep(time.Duration(m.Dice.Int64N(int64(4 * registryWrite))))
		m.revoke(master, host)
	case choice < 13:
		m.synchronize(master)
	case choice < 14:
		m.Disturb()
	case choice < 15:
		master.Crash()
	case choice < 16:
		m.elect(master)
	default:
		for _, one := range m.masters {
			if m.Dice.IntN(4) > 0 {
				one.follows = m.leader
			}
		}
	}
}

// elect begins a term. The former leader doesn't notice that yet.
func (m *model) elect(master *modelMaster) {
	m.Logf("%s leads", master.Address)
	stored := m.registry.sorted()
	if m.bug.skipsRecovery {
		stored = nil
	}
	if m.bug.trustsRegistry {
		os.Remove(master.server.listPath())
		os.Remove(master.server.revokedFile())
	}
	m.Must(master.server.Recover(stored))
	m.leader, master.follows, master.stored = master.modelProcess, master.modelProcess, maps.Clone(m.registry)
	for _, r := range m.revocations {
		r.known[master] = r.known[master] || r.restored.IsZero()
	}
}

// restoreSomething restores the registry or the directory of a master, unless that has the last copy of a revocation.
func (m *model) restoreSomething() {
	master := modeltest.Pick(m.World, m.masters)
	isLastCopy := slices.ContainsFunc(m.revocations, func(r *modelRevocation) bool {
		return !slices.ContainsFunc(m.masters, func(other *modelMaster) bool { return other != master && r.known[other] })
	})
	switch choice := m.Dice.IntN(3); {
	case choice == 0:
		m.Logf("the registry is restored")
		m.registry, m.leader = maps.Clone(modeltest.Pick(m.World, m.backups)), nil
		for _, one := range m.masters {
			one.Crash()
			m.start(one)
		}
		for _, r := range m.revocations {
			if r.restored.IsZero() {
				r.restored = time.Now()
			}
		}
		m.elect(master)
	case choice == 1 && !isLastCopy:
		master.Restore()
		for _, r := range m.revocations {
			r.known[master] = false
		}
	default:
		master.BackUp()
		m.backups = append(m.backups, maps.Clone(m.registry))
	}
}

func (m *model) synchronize(master *modelMaster) {
	if p := master.modelProcess; !m.bug.neverSynchronizes {
		m.Go("synchronize at "+master.Address, func() error { return p.server.Synchronize(p.ctx) }, func(error) {})
	}
}

func (m *model) invite(master *modelMaster) modelToken {
	token, err := master.server.Invite(time.Now(), false)
	m.Must(err)
	m.Logf("%s invites", master.Address)
	return modelToken{token, master, time.Now()}
}

// join lets a host join, or renew its certificate.
func (m *model) join(token modelToken, host string, repetitions int) {
	if m.joining || !token.master.Running() {
		return
	}
	p, member, secret := token.master.modelProcess, &modelMember{invited: token.created, began: time.Now()}, ""
	for _, earlier := range m.members {
		if earlier.Address == host {
			secret = secretIn(earlier.Credential)
		}
	}
	if m.bug.keepsInvitations {
		m.Must(write(filepath.Join(token.master.Dir, "invitations"), []invitation{{Digest: digest(token.secret[:]), Expires: token.created.Add(Validity)}}))
	}
	m.joining = true
	m.Go(fmt.Sprintf("join of %s at %s", host, p.address), func() (err error) {
		member.Membership, err = p.server.join(p.ctx, request{Secret: token.secret[:], Name: host, Proof: proofOf(secret, digest(token.secret[:]))}, host)
		return err
	}, func(err error) {
		if m.joining = false; err == nil && p.ctx.Err() == nil {
			block, _ := pem.Decode(member.Certificate)
			member.certificate, _ = x509.ParseCertificate(block.Bytes)
			m.members = append(m.members, member)
			m.Logf("%s has a certificate from %d", member.Name, Issued(member.certificate).Unix())
			if repetitions > 0 {
				m.join(token, host, repetitions-1)
			}
		}
	})
}

func (m *model) revoke(master *modelMaster, host string) {
	p, began, outcome := master.modelProcess, time.Now(), Outcome{}
	m.Go(fmt.Sprintf("revocation of %s at %s", host, p.address), func() (err error) {
		outcome, err = p.server.revoke(p.ctx, host)
		return err
	}, func(err error) {
		if err != nil || p.ctx.Err() != nil {
			return
		}
		for _, revoked := range outcome.Hosts {
			m.Logf("%s is revoked at %d; warnings: %q", revoked.Name, revoked.Revoked, outcome.Warnings)
			r := &modelRevocation{host: revoked, began: began, known: map[*modelMaster]bool{}}
			for _, one := range m.masters {
				r.known[one] = one.modelProcess == m.leader || !strings.Contains(fmt.Sprint(outcome.Warnings), one.Address)
			}
			m.revocations = append(m.revocations, r)
		}
	})
}

func (m *model) check() {
	for _, master := range m.masters {
		for _, r := range m.revocations {
			if master.Running() && (r.known[master] || master.server.revoked.Now()[r.host.Name] >= r.host.Revoked) {
				r.known[master] = true
				m.checkRefusal("revoked", master, r)
			}
		}
	}
}

// checkRefusal checks all that a host has received for invitations from before its revocation. After a restore of the registry, a
// leader may honor such an invitation until it has received the revocation again.
func (m *model) checkRefusal(check string, master *modelMaster, r *modelRevocation) {
	for _, member := range m.members {
		if member.Name != r.host.Name || member.invited.After(r.began) || !r.restored.IsZero() && !member.began.Before(r.restored) {
			continue
		}
		if secret, _ := master.server.Secret(changer + member.Name + domain); secret == secretIn(member.Credential) {
			m.Failf(check, "%s accepts the credential of %s", master.Address, member.Name)
		}
		if !master.server.IsRevoked(member.certificate) {
			m.Failf(check, "%s accepts the certificate of %s from %d", master.Address, member.Name, Issued(member.certificate).Unix())
		}
	}
}

// modelProcess implements Cluster like cmd/node.
type modelProcess struct {
	model   *model
	address string
	ctx     context.Context
	client  *http.Client
	server  *Server
	// follows is the process that it considers the leader, and stored its view of the registry in its last term.
	follows *modelProcess
	stored  list
}

// registryWrite is the duration of Store.
const registryWrite = 5 * time.Millisecond

var errNoModelLeader = errors.New("no master leads")

func (p *modelProcess) Leader() (string, error) {
	p.model.Lock()
	defer p.model.Unlock()
	switch {
	case p.follows == p && p.stored != nil:
		return "", nil
	case p.follows == nil || p.follows.address == p.address:
		return "", errNoModelLeader
	}
	return p.follows.address, nil
}

func (p *modelProcess) Masters(context.Context) (addresses []string, err error) {
	for _, master := range p.model.masters {
		addresses = append(addresses, master.Address)
	}
	return addresses, nil
}

func (p *modelProcess) Client() *http.Client                               { return p.client }
func (p *modelProcess) IsPrincipal(string) bool                            { return false }
func (p *modelProcess) Exclude(context.Context, []*local.JoinedHost) error { return nil }

// Certificates lets each host connect that this master accepts.
func (p *modelProcess) Certificates() (connected []*x509.Certificate) {
	p.model.Lock()
	defer p.model.Unlock()
	for _, member := range p.model.members {
		if !p.server.IsRevoked(member.certificate) {
			connected = append(connected, member.certificate)
		}
	}
	return connected
}

func (p *modelProcess) Store(ctx context.Context, hosts []*local.JoinedHost, begin bool) (bool, error) {
	sleep.For(ctx, registryWrite)
	m := p.model
	m.Lock()
	defer m.Unlock()
	switch {
	case p.follows != p || p.ctx.Err() != nil:
		return false, errNoModelLeader
	case len(p.stored) == 0 && !begin:
		return false, nil
	}
	for _, host := range hosts {
		if stored := p.stored[host.Name]; stored.GetJoined() >= host.Joined && stored.GetRevoked() >= host.Revoked {
			continue
		}
		if m.leader != p {
			return false, errors.New("another master has taken over the registry")
		}
		p.stored[host.Name], m.registry[host.Name] = host, host
	}
	return true, ctx.Err()
}
