package allocator

import (
	"fmt"
	"slices"
	"testing"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

const usual = "cpus:4;mem:64;ports:[1-9,20-30]"

func parse(t *testing.T, text string) resources.Resources {
	list, err := resources.ParseText(text, resources.AnyRole)
	if err != nil {
		t.Fatal(err)
	}
	return resources.New(list...)
}

// Equal resources result in the same bundle, even if others were created in between.
func TestEqualBundlesAreShared(t *testing.T) {
	m := newBundles(newKinds(nil))
	first := m.of(parse(t, usual))
	for _, text := range []string{"cpus:5;mem:64;ports:[1-9,20-30]", "cpus:4;mem:64;ports:[1-9,20-31]", "cpus(eng):4;mem:64;ports:[1-9,20-30]"} {
		if m.of(parse(t, text)) == first {
			t.Errorf("%s is confused with %s", text, usual)
		}
	}
	if m.of(parse(t, usual)) != first {
		t.Errorf("%s was allocated again", usual)
	}
	if rest := m.of(parse(t, "cpus:7;mem:64;ports:[1-30]")).minus(m, m.of(parse(t, "cpus:3;ports:[10-19]"))); rest != first {
		t.Errorf("the remainder is %s, want the bundle of %s", rest.all, usual)
	}
}

// The number of cached bundles depends on the size of the cluster.
func TestCachedBundlesAreLimited(t *testing.T) {
	for agents, want := range map[int]struct{ least, most int }{3: {1, 56}, 1000: {400, 512}} {
		m := newBundles(newKinds(nil))
		m.sizeFor(agents)
		for port := range 2000 {
			m.of(parse(t, fmt.Sprintf("cpus:1;ports:[%d-%d]", port, port)))
		}
		cached := len(slices.DeleteFunc(slices.Clone(m.recent[:]), func(b *bundle) bool { return b == nil }))
		if cached < want.least || cached > want.most {
			t.Errorf("with %d agents, %d bundles are cached, want %d to %d", agents, cached, want.least, want.most)
		}
	}
}

// Volumes with different paths compare equal, because they are the same disk, but each agent has its own path.
func TestBundlesWithVolumes(t *testing.T) {
	m := newBundles(newKinds(nil))
	volume := func(path string) *bundle {
		mode := mesos.Volume_RW
		id, name, amount, kind, role := "v", "disk", 5.0, mesos.Value_SCALAR, "eng"
		static := mesos.Resource_ReservationInfo_STATIC
		return m.of(resources.New(&mesos.Resource{
			Name: &name, Type: &kind, Scalar: &mesos.Value_Scalar{Value: &amount},
			Reservations: []*mesos.Resource_ReservationInfo{{Role: &role, Type: &static}},
			Disk: &mesos.Resource_DiskInfo{
				Persistence: &mesos.Resource_DiskInfo_Persistence{Id: &id},
				Volume:      &mesos.Volume{ContainerPath: &path, Mode: &mode},
			},
		}))
	}
	if a, b := volume("here"), volume("there"); a.isEmpty() || a == b {
		t.Errorf("%s is shared", a.all)
	}
}

// Messages are only recognized as those of a bundle if parsing them would return this bundle.
func TestBundleMessages(t *testing.T) {
	b := newBundles(newKinds(nil)).of(parse(t, usual))
	ports := func(begin, end uint64) *mesos.Value_Ranges {
		return &mesos.Value_Ranges{Range: []*mesos.Value_Range{{Begin: &begin, End: &end}}}
	}
	role, set, amount := "eng", mesos.Value_SET, 1.0
	static := mesos.Resource_ReservationInfo_STATIC
	for _, test := range []struct {
		name   string
		change func(list []*mesos.Resource) []*mesos.Resource
		want   bool
	}{
		{"as they are", func(l []*mesos.Resource) []*mesos.Resource { return l }, true},
		{"in another order", func(l []*mesos.Resource) []*mesos.Resource { l[0], l[2] = l[2], l[0]; return l }, true},
		{"one is missing", func(l []*mesos.Resource) []*mesos.Resource { return l[1:] }, false},
		{"one twice, another not", func(l []*mesos.Resource) []*mesos.Resource { l[1] = l[0]; return l }, false},
		{"another amount", func(l []*mesos.Resource) []*mesos.Resource { l[0].Scalar.Value = &amount; return l }, false},
		{"other ports", func(l []*mesos.Resource) []*mesos.Resource { l[2].Ranges = ports(1, 9); return l }, false},
		{"another type", func(l []*mesos.Resource) []*mesos.Resource { l[0].Type = &set; return l }, false},
		{"a scalar without its value", func(l []*mesos.Resource) []*mesos.Resource { l[0].Scalar = nil; return l }, false},
		{"a scalar with ports", func(l []*mesos.Resource) []*mesos.Resource { l[0].Ranges = ports(1, 9); return l }, false},
		{"allocated", func(l []*mesos.Resource) []*mesos.Resource {
			l[0].AllocationInfo = &mesos.Resource_AllocationInfo{Role: &role}
			return l
		}, false},
		{"reserved", func(l []*mesos.Resource) []*mesos.Resource {
			l[0].Reservations = []*mesos.Resource_ReservationInfo{{Role: &role, Type: &static}}
			return l
		}, false},
		{"reserved as of old", func(l []*mesos.Resource) []*mesos.Resource { l[0].Role = &role; return l }, false},
		{"revocable", func(l []*mesos.Resource) []*mesos.Resource {
			l[0].Revocable = &mesos.Resource_RevocableInfo{}
			return l
		}, false},
		{"null", func(l []*mesos.Resource) []*mesos.Resource { l[0] = nil; return l }, false},
	} {
		list := test.change(b.all.Protos())
		if got := b.isReadFrom(list, ""); got != test.want {
			t.Errorf("%s: %v, want %v", test.name, got, test.want)
		}
		all, err := resources.FromProtos(list)
		if read := err == nil && all.Equal(b.all); test.want && !read {
			t.Errorf("%s was read as %s, %v", test.name, all, err)
		}
	}
}

// A replay must produce the same message, although its caches share other bundles.
func TestEqualOffersShareTheirParcel(t *testing.T) {
	k, c := newKinds(nil), &client{role: &role{name: "eng"}}
	f := &framework{}
	for _, text := range []string{usual, "cpus:4;mem:64;ports:[1-9]", usual} {
		all := parse(t, text)
		f.offered = append(f.offered, pendingOffer{client: c, bundle: newBundle(k, all, fingerprint(all))})
	}
	if got := f.allotment(); len(got.Parcels) != 2 || !slices.Equal(got.ParcelOf, []uint32{0, 1, 0}) {
		t.Errorf("got %v, want two parcels", got)
	}
}
