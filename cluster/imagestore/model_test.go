package imagestore

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/internal/modeltest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/images"
)

// Users push, deploy, delete and prune images, while masters crash, are cut off, and lose their disks or return to backups.
// The checks are:
//
//   - acknowledged: after the loss of any minority, a tag names its last acknowledged push or a concurrent one, with all files,
//     unless a request has released it
//   - referenced: the same applies to each tag and digest that a definition names, whatever is deleted, pruned or expired
func TestModel(t *testing.T) { modeltest.Check(t, modelBug{}.run) }

// modelBug is an error in the store, or in what its master provides. It exists only in this test.
type modelBug struct {
	trustsUnknownUsers, needsNoMajority, copiesFilesLater bool
}

func TestInjectedModelBugsAreDetected(t *testing.T) {
	hosttest.Slow(t, "simulation")
	for name, test := range map[string]struct {
		check string
		bug   modelBug
	}{
		"removes images while their users are unknown": {"referenced", modelBug{trustsUnknownUsers: true}},
		"acknowledges a push without a majority":       {"acknowledged", modelBug{needsNoMajority: true}},
		"confirms a commit before it has the files":    {"acknowledged", modelBug{copiesFilesLater: true}},
	} {
		t.Run(name, func(t *testing.T) { modeltest.Detect(t, test.check, test.bug.run, modelBug{}.run) })
	}
}

// runScript is for sequences that few seeds have. It ends with the checks.
func runScript(t *testing.T, script func(*model)) {
	failure, history := modeltest.Run(t, 1, func(w *modeltest.World) {
		m := newModel(w, modelBug{}, 3)
		script(m)
		m.check()
	})
	if failure != "" {
		t.Errorf("%s\n%s", history, failure)
	}
}

func TestPruneBetweenImageAndTag(t *testing.T) {
	runScript(t, func(m *model) {
		m.onTag = func(master *modelMaster, accept func()) bool {
			if master != m.masters[1] {
				return false
			}
			if removal, err := master.store.Prune(master.ctx, images.Prune{}, nil, &listedUsers{}); len(removal.Images) != 1 {
				t.Errorf("the prune has removed %v: %v", removal, err)
			}
			accept()
			return true
		}
		m.push(m.masters[0], "latest", modelImages[0])
		if m.Settle(); m.imagesOf("latest") == nil {
			t.Error("the push has failed")
		}
	})
}

// A failed push has moved a tag only at the leader, which removes the former image and then loses its disk.
func TestPruneAfterFailedPush(t *testing.T) {
	runScript(t, func(m *model) {
		leader := m.masters[1]
		m.push(m.masters[0], "latest", modelImages[0])
		m.Settle()
		m.onTag = func(master *modelMaster, accept func()) bool {
			if master == leader {
				accept()
			}
			return false
		}
		m.push(m.masters[0], "latest", modelImages[1])
		m.Settle()
		m.onTag = nil
		m.Go("prune", func() error {
			_, err := leader.store.Prune(leader.ctx, images.Prune{}, nil, &listedUsers{})
			return err
		}, func(err error) { leader.lost = err == nil })
		m.Settle()
	})
}

// While the tag of a push is delayed, the same image gets another tag and is deleted by that tag. The leader doesn't know the first tag
// then, but the other masters may.
func TestDeletionDuringPush(t *testing.T) {
	for _, image := range []*modelImage{modelImages[0], modelImages[4]} {
		for _, earlyAtOne := range []bool{false, true} {
			runScript(t, func(m *model) {
				leader := m.masters[1]
				m.onTag = func(master *modelMaster, accept func()) bool {
					if earlyAtOne && master != leader {
						hosttest.Advance(4 * time.Second)
						accept()
					}
					hosttest.Advance(8 * time.Second)
					accept()
					return true
				}
				m.push(m.masters[0], "latest", image)
				m.Sleep(2 * time.Second)
				m.onTag = nil
				m.push(m.masters[0], "v1", image)
				m.Sleep(time.Second)
				m.deleteTag(leader, "v1", 2*time.Second)
				if m.Settle(); m.imagesOf("latest") == nil {
					t.Error("the push has failed")
				}
			})
		}
	}
}

func TestPruneAfterMissedDeletionOfTag(t *testing.T) {
	runScript(t, func(m *model) {
		leader, absent := m.masters[1], m.masters[2]
		m.push(leader, "latest", modelImages[0])
		m.push(leader, "v1", modelImages[0])
		m.Settle()
		absent.Crash()
		m.deleteTag(leader, "v1", 0)
		m.Settle()
		m.start(absent)
		m.deleteTag(leader, "latest", 0)
		if m.Settle(); absent.store.catalog.image(modelRepository, modelImages[0].digest) != nil {
			t.Error("the master has kept the image for a deleted tag")
		}
	})
}

// slowUsers reports after a delay that no image is used.
type slowUsers struct {
	Users
	delay time.Duration
}

func (u slowUsers) Uses(context.Context) ([]Use, error) {
	hosttest.Advance(u.delay)
	return nil, nil
}

// deleteTag lets time pass between reading the records and deleting the tag.
func (m *model) deleteTag(leader *modelMaster, tag string, delay time.Duration) {
	m.pushes = slices.DeleteFunc(m.pushes, func(p *modelPush) bool { return p.tag == tag })
	m.Go("delete "+tag, func() error {
		_, err := leader.store.Delete(leader.ctx, modelRepository, tag, nil, slowUsers{delay: delay})
		return err
	}, m.Must)
}

type model struct {
	*modeltest.World
	bug     modelBug
	masters []*modelMaster
	leader  *modelMaster
	// pushes contains those that can still determine a tag.
	pushes     []*modelPush
	references []reference
	// backup contains earlier references. After its restore or an election, they are unknown until the frameworks publish them.
	backup       []reference
	restored     time.Time
	usersUnknown bool
	// onTag replaces the handling of commits with a tag; optional.
	onTag func(master *modelMaster, accept func()) (confirms bool)
}

type modelMaster struct {
	*modeltest.Host
	store *Store
	ctx   context.Context
	// lost means that it hasn't copied all images since its disk was replaced. Such masters are a minority.
	lost bool
	// replacing keeps it down until the next round.
	replacing bool
	// removing avoids a wait for Store.removing, during which the virtual clock would stop.
	removing bool
}

type modelPush struct {
	tag          string
	image        *modelImage
	began, ended time.Time
	acknowledged bool
	// released means that a user has permitted the removal of the tag or the image.
	released bool
}

// reference names an image by its tag, or else by its digest.
type reference struct {
	Use
	tag   string
	image *modelImage
}

var modelTags = []string{"latest", "stable", "v1", "v2"}

func (bug modelBug) run(w *modeltest.World) {
	m := newModel(w, bug, modeltest.Pick(w, []int{3, 3, 3, 5}))
	const rounds, steps = 3, 30
	for round := range rounds {
		m.Disturb()
		for range steps {
			m.step()
			m.Pause()
		}
		m.Settle()
		if round == rounds-1 || m.Dice.IntN(2) == 0 {
			m.check()
		}
		modeltest.Pick(w, m.masters).BackUp()
		m.Sleep(modeltest.Pick(w, []time.Duration{0, 2 * abandonedAfter, unusedLifetime}))
		for _, master := range m.masters {
			master.replacing = false
			m.start(master)
		}
	}
}

func newModel(w *modeltest.World, bug modelBug, size int) *model {
	m := &model{World: w, bug: bug}
	for range size {
		m.masters = append(m.masters, &modelMaster{Host: w.AddHost()})
	}
	for _, master := range m.masters {
		master.BackUp()
		m.start(master)
	}
	m.leader = m.masters[0]
	return m
}

func (m *model) start(master *modelMaster) {
	if master.replacing {
		return
	}
	var addresses []string
	for _, one := range m.masters {
		addresses = append(addresses, one.Address)
	}
	majority := len(addresses)/2 + 1
	if m.bug.needsNoMajority {
		majority = 1
	}
	master.Start(func(ctx context.Context, client *http.Client) http.Handler {
		store := Open(Config{
			Dir: master.Dir, Address: master.Address, Scheme: "http", HTTP: client, Log: zerolog.Nop(),
			Masters:    func(context.Context) ([]string, int) { return addresses, majority },
			Leadership: func(context.Context) *Leadership { return &Leadership{} },
			// Files have real times, so each one without a record is old enough to be removed.
			now:       func() time.Time { return time.Now().AddDate(100, 0, 0) },
			freeSpace: func(string) (int64, error) { return 1 << 40, nil },
		})
		context.AfterFunc(ctx, store.stop)
		master.store, master.ctx = store, ctx
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == NodePath+commitPath {
				m.serveCommit(master, store, w, r)
			} else {
				store.ServeNode(w, r)
			}
		})
	})
}

func (m *model) serveCommit(master *modelMaster, store *Store, w http.ResponseWriter, r *http.Request) {
	body := must(io.ReadAll(r.Body))
	r.Body = io.NopCloser(bytes.NewReader(body))
	accept := func() { store.ServeNode(httptest.NewRecorder(), r) }
	m.Lock()
	onTag := m.onTag
	m.Unlock()
	switch {
	case m.bug.copiesFilesLater:
		var records []*record
		_ = json.Unmarshal(body, &records) // A master has sent it.
		_ = store.merge(records)           // This one may have crashed.
	case onTag == nil || !bytes.Contains(body, []byte(`"kind":"tag"`)):
		store.ServeNode(w, r)
		return
	case !onTag(master, accept):
		w.WriteHeader(http.StatusBadGateway)
	}
	_ = sendJSON(w, struct{}{})
}

func (m *model) step() {
	master := modeltest.Pick(m.World, m.masters)
	switch choice := m.Dice.IntN(40); {
	case !master.Running():
		m.start(master)
	case choice < 12:
		m.push(master, modeltest.Pick(m.World, modelTags), modeltest.Pick(m.World, modelImages))
	case choice < 21:
		m.remove(m.leader)
	case choice < 25:
		m.deploy()
	case choice < 26 && len(m.references) > 0:
		m.Logf("%s is no longer used", m.references[0].Image)
		m.references = m.references[1:]
	case choice < 30:
		m.catchUp(master)
	case choice < 31:
		store, ctx := master.store, master.ctx
		m.Go("tidy at "+master.Address, func() error { store.tidy(ctx); return nil }, func(error) {})
	case choice < 33:
		m.Disturb()
	case choice < 34:
		master.Crash()
	case choice < 35:
		if master.lost || len(m.lostMasters()) < len(m.masters)/2 {
			master.lost, master.replacing = true, true
			master.Restore()
		}
	case choice < 36:
		m.Logf("%s leads", master.Address)
		m.leader, m.usersUnknown = master, true
	case choice < 37:
		m.restoreMasters()
	default:
		m.usersUnknown = false
	}
}

func (m *model) lostMasters() []*modelMaster {
	return slices.DeleteFunc(slices.Clone(m.masters), func(master *modelMaster) bool { return !master.lost })
}

// catchUp does what Run does within seconds.
func (m *model) catchUp(master *modelMaster) {
	store, ctx := master.store, master.ctx
	m.Go("catch up at "+master.Address, func() error {
		if complete := store.readAll(ctx); !store.repair(ctx) || !complete {
			return errors.New("incomplete")
		}
		return nil
	}, func(err error) { master.lost = master.lost && (err != nil || ctx.Err() != nil) })
}

func (m *model) push(master *modelMaster, tag string, image *modelImage) {
	p, store, ctx := &modelPush{tag: tag, image: image, began: time.Now()}, master.store, master.ctx
	m.pushes = append(m.pushes, p)
	m.Go(fmt.Sprintf("push %s as %s at %s", image.name, tag, master.Address), func() error { return image.push(ctx, store, tag) }, func(err error) {
		p.ended, p.acknowledged = time.Now(), err == nil && ctx.Err() == nil
		m.pushes = slices.DeleteFunc(m.pushes, func(other *modelPush) bool {
			return p.acknowledged && other.tag == tag && !other.ended.IsZero() && other.ended.Before(p.began)
		})
	})
}

// imagesOf returns the images of which a tag must name one; nil if the tag may be missing. A push that has failed may have an effect.
func (m *model) imagesOf(tag string) (possible []*modelImage) {
	exists := false
	for _, p := range m.pushes {
		if p.tag == tag && p.released {
			return nil
		} else if p.tag == tag {
			possible, exists = append(possible, p.image), exists || p.acknowledged
		}
	}
	if !exists {
		return nil
	}
	return possible
}

// deploy adds a reference to an image that must exist.
func (m *model) deploy() {
	r := reference{tag: modeltest.Pick(m.World, modelTags)}
	r.User = images.User{Kind: modeltest.Pick(m.World, []string{images.App, images.App, images.Version}), ID: "/shop/web"}
	r.Image = images.Host + "/" + shortName(modelRepository, r.tag)
	switch possible := m.imagesOf(r.tag); {
	case possible == nil:
		return
	case len(possible) == 1 && m.Dice.IntN(2) == 0:
		r.tag, r.image, r.Image = "", possible[0], images.Host+"/"+shortName(modelRepository, possible[0].digest)
	}
	m.Logf("%s uses %s", r.Kind, r.Image)
	m.references = append(m.references, r)
}

// restoreMasters returns to the references of a backup. Those whose images may have been removed since are not checked.
func (m *model) restoreMasters() {
	m.Logf("the masters are restored")
	restored := slices.DeleteFunc(m.backup, func(r reference) bool { return !slices.Contains(m.references, r) && m.imagesOf(r.tag) == nil })
	m.references, m.backup, m.restored, m.usersUnknown = restored, slices.Clone(m.references), m.leader.store.config.now(), true
}

func (m *model) remove(leader *modelMaster) {
	if !leader.Running() || leader.removing {
		return
	}
	store, ctx, restored := leader.store, leader.ctx, m.restored
	users := &modelUsers{model: m, master: leader, permits: func(*modelPush) bool { return false }}
	name, target, request := "prune", "", images.Prune{}
	switch m.Dice.IntN(8) {
	case 0:
		target = modeltest.Pick(m.World, modelTags)
		name, users.permits = "delete "+target, func(p *modelPush) bool { return p.tag == target }
	case 1:
		image := modeltest.Pick(m.World, modelImages)
		name, target, users.permits = "delete "+image.name, image.digest, func(p *modelPush) bool { return p.image == image }
	case 2:
		name, request.Keep, users.permits = "prune with a limit", new(m.Dice.IntN(2)), func(*modelPush) bool { return true }
	case 3, 4:
		name = "expire"
	}
	leader.removing = true
	m.Go(name+" at "+leader.Address, func() (err error) {
		switch {
		case name == "expire":
			err = store.Expire(ctx, users, restored)
		case target != "":
			_, err = store.Delete(ctx, modelRepository, target, nil, users)
		default:
			_, err = store.Prune(ctx, request, nil, users)
		}
		return err
	}, func(error) { leader.removing = false })
}

// modelUsers implements Users for one removal.
type modelUsers struct {
	*model
	master *modelMaster
	// permits selects the pushes that the request may undo, unless their tags are used.
	permits func(*modelPush) bool
}

func (u *modelUsers) Uses(context.Context) (uses []Use, err error) {
	u.Lock()
	defer u.Unlock()
	if u.usersUnknown && u.bug.trustsUnknownUsers {
		return nil, nil
	} else if u.usersUnknown || u.leader != u.master {
		return nil, errors.New("references are missing")
	}
	u.Logf("%s reads the references", u.master.Address)
	for _, r := range u.references {
		uses = append(uses, r.Use)
	}
	for _, p := range u.pushes {
		p.released = p.released || u.permits(p) && !u.isUsed(p.tag)
	}
	return uses, nil
}

func (u *modelUsers) Forget(_ context.Context, versions []Use) error {
	u.Lock()
	defer u.Unlock()
	u.references = slices.DeleteFunc(u.references, func(r reference) bool { return r.Kind == images.Version && slices.Contains(versions, r.Use) })
	return nil
}

func (m *model) isUsed(tag string) bool {
	return slices.ContainsFunc(m.references, func(r reference) bool { return r.tag == tag })
}

// check stops a minority that includes the lost masters, and pulls the required images from one of the others.
func (m *model) check() {
	m.Heal()
	order := m.lostMasters()
	for _, i := range m.Dice.Perm(len(m.masters)) {
		if !m.masters[i].lost {
			order = append(order, m.masters[i])
		}
	}
	for i, master := range order {
		if i < len(order)/2 {
			master.Crash()
		} else {
			m.start(master)
		}
	}
	survivor := order[len(order)-1]
	m.Wait(func() { survivor.store.readAll(survivor.ctx) })
	expect := func(check, name string, possible ...*modelImage) {
		var err error
		if m.Wait(func() { err = pullOneOf(survivor.ctx, survivor.store, name, possible) }); err != nil {
			m.Failf(check, "pull %s from %s: %v", name, survivor.Address, err)
		}
	}
	for _, r := range m.references {
		if r.image != nil {
			expect("referenced", r.image.digest, r.image)
		} else {
			expect("referenced", r.tag, m.imagesOf(r.tag)...)
		}
	}
	for _, tag := range modelTags {
		if possible := m.imagesOf(tag); possible != nil && !m.isUsed(tag) {
			expect("acknowledged", tag, possible...)
		}
	}
	m.Settle()
}
