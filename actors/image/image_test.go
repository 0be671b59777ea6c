package image

import (
	"errors"
	"math"
	"os/exec"
	"reflect"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// stage contains all kinds of state. It only needs to implement actors.Actor.
type stage struct {
	flag    bool
	small   int8
	large   int64
	count   uint32
	share   float64
	half    float32
	name    string
	bytes   []byte
	numbers []uint16
	marks   []struct{}
	pair    [2]string
	due     time.Time
	grace   time.Duration
	pattern *regexp.Regexp

	first, second *node
	byName        map[string]*node
	sameMap       map[string]*node
	byPID         map[actors.PID]int
	visited       map[*node]bool
	nested        map[string][]inner
	lists         [][]string
	inside        inner

	offer   *mesos.OfferID
	same    *mesos.OfferID
	whole   mesos.OfferID `image:"own"`
	message actors.Message
	waits   continuation
	any     any

	built    continuation `image:"inplace"`
	constant func()       `image:"-"`
	_        int
}

type inner struct {
	text string
	list []int
}

type node struct {
	name string
	next *node
	back *stage
}

type continuation interface{ run() string }

type admission struct{ agent *node }

func (*admission) run() string { return "admission" }

type departure struct{ reason string }

func (departure) run() string { return "departure" }

type scheduler struct {
	seen  int
	peer  *node
	rules func() int `image:"-"`
}

func (*scheduler) run() string { return "scheduler" }

var _ = Types(&admission{}, departure{})

func (*stage) Receive(actors.Context, actors.Message) {}

// newStage corresponds to a Spec.New.
func newStage() *stage {
	return &stage{
		built:    &scheduler{rules: func() int { return 7 }},
		constant: func() {},
		visited:  map[*node]bool{},
	}
}

func roundTrip(t *testing.T, from *stage) *stage {
	t.Helper()
	data, err := Encode(from)
	if err != nil {
		t.Fatal(err)
	}
	into := newStage()
	if err := Decode(data, into); err != nil {
		t.Fatal(err)
	}
	again, err := Encode(into)
	if err != nil {
		t.Fatal(err)
	}
	if string(again) != string(data) {
		t.Error("the image of the decoded state differs")
	}
	return into
}

func TestRoundTrip(t *testing.T) {
	s := newStage()
	s.flag, s.small, s.large, s.count = true, math.MinInt8, math.MinInt64, math.MaxUint32
	s.share, s.half, s.name = math.Inf(-1), 1.5, "näme\x00"
	s.bytes, s.numbers, s.marks, s.pair = []byte{1, 0}, []uint16{9, 65535}, make([]struct{}, 3), [2]string{"a", ""}
	s.grace, s.lists = time.Hour, [][]string{nil, {}, {"x"}}
	s.byPID = map[actors.PID]int{{Name: "b"}: 2, {Name: "a", Incarnation: 1}: 1}
	s.nested = map[string][]inner{"k": {{"t", []int{1, -1}}}, "nil": nil}
	s.inside = inner{"i", []int{}}
	got := roundTrip(t, s)
	for _, c := range []struct{ got, want any }{
		{got.flag, s.flag}, {got.small, s.small}, {got.large, s.large}, {got.count, s.count}, {got.share, s.share},
		{got.half, s.half}, {got.name, s.name}, {got.bytes, s.bytes}, {got.numbers, s.numbers}, {got.marks, s.marks},
		{got.pair, s.pair}, {got.grace, s.grace}, {got.lists, s.lists}, {got.byPID, s.byPID}, {got.nested, s.nested},
		{got.inside, s.inside}, {got.byName, s.byName}, {got.visited, s.visited}, {got.any, s.any},
	} {
		if !reflect.DeepEqual(c.got, c.want) {
			t.Errorf("got %#v, want %#v", c.got, c.want)
		}
	}
}

// The restored actor must not notice a difference when it compares a value with nil or checks its length.
func TestNilIsNotEmpty(t *testing.T) {
	s := newStage()
	s.bytes, s.numbers, s.byName = []byte{}, []uint16{}, map[string]*node{}
	got := roundTrip(t, s)
	if got.bytes == nil || got.numbers == nil || got.byName == nil {
		t.Errorf("empty became nil: %v %v %v", got.bytes == nil, got.numbers == nil, got.byName == nil)
	}
	got = roundTrip(t, newStage())
	if got.bytes != nil || got.numbers != nil || got.byName != nil || got.first != nil || got.waits != nil {
		t.Error("nil became non-nil")
	}
}

func TestSharedPointersStayShared(t *testing.T) {
	s := newStage()
	s.first = &node{name: "a", back: s}
	s.second = &node{name: "b", next: s.first, back: s}
	s.first.next = s.second // a cycle
	s.byName = map[string]*node{"a": s.first, "b": s.second}
	s.sameMap = s.byName
	s.visited = map[*node]bool{s.first: true, s.second: false, {name: "only here"}: true}
	s.offer = &mesos.OfferID{Value: new("o1")}
	s.same = s.offer
	s.message = s.offer
	s.waits = &admission{agent: s.second}
	s.built.(*scheduler).peer = s.first
	got := roundTrip(t, s)
	switch {
	case got.first.next != got.second, got.second.next != got.first, got.first.back != got:
		t.Error("the cycle is broken")
	case got.byName["a"] != got.first, got.byName["b"] != got.second:
		t.Error("the map points to a copy")
	case len(got.visited) != 3 || !got.visited[got.first] || got.visited[got.second]:
		t.Error("the map with pointers as keys points to copies")
	case got.same != got.offer || got.message != actors.Message(got.offer) || got.offer.GetValue() != "o1":
		t.Error("the message is no longer shared")
	case got.waits.(*admission).agent != got.second, got.built.(*scheduler).peer != got.first:
		t.Error("the value of an interface points to a copy")
	}
	got.byName["c"] = got.first
	if got.sameMap["c"] != got.first {
		t.Error("the map is no longer shared")
	}
}

func TestLeaves(t *testing.T) {
	for _, due := range []time.Time{
		{}, time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC), time.Unix(-5, 999).UTC(), time.Unix(1e9, 1),
		time.Date(2026, 1, 2, 3, 4, 5, 6, time.FixedZone("X", 5400)),
	} {
		s := newStage()
		s.due = due
		if got := roundTrip(t, s).due; !got.Equal(due) || got.String() != due.String() || due.Location() == time.UTC && got != due {
			t.Errorf("got %v, want %v", got, due)
		}
	}
	s := newStage()
	s.pattern = regexp.MustCompile(`\Aa+\z`)
	s.whole = mesos.OfferID{Value: new("o2")}
	s.any = int16(-3)
	s.waits = departure{"over"}
	got := roundTrip(t, s)
	if !got.pattern.MatchString("aa") || got.pattern.MatchString("ab") {
		t.Error("the regular expression differs")
	}
	if got.whole.GetValue() != "o2" || got.any != int16(-3) || got.waits != continuation(departure{"over"}) {
		t.Errorf("got %v, %v, %v", &got.whole, got.any, got.waits)
	}
}

// Values created by Spec.New are kept, and a scheduler of any type is decoded in place.
func TestConstructedPartsAreKept(t *testing.T) {
	s := newStage()
	s.built.(*scheduler).seen = 3
	data, err := Encode(s)
	if err != nil {
		t.Fatal(err)
	}
	into := newStage()
	constructed := into.built
	if err := Decode(data, into); err != nil {
		t.Fatal(err)
	}
	if into.built != constructed || into.built.(*scheduler).seen != 3 || into.built.(*scheduler).rules() != 7 || into.constant == nil {
		t.Errorf("got %+v", into.built)
	}
	other := newStage()
	other.built = &admission{}
	if err := Decode(data, other); !errors.Is(err, ErrOtherLayout) || !strings.Contains(err.Error(), "image.scheduler") {
		t.Errorf("decoded into another scheduler: %v", err)
	}
}

// Recursion for each element would exceed the maximum stack size.
func TestLongChain(t *testing.T) {
	s := newStage()
	for range 300_000 {
		s.first = &node{next: s.first}
	}
	got, links := roundTrip(t, s), 0
	for n := got.first; n != nil; n = n.next {
		links++
	}
	if links != 300_000 {
		t.Errorf("%d links", links)
	}
}

func TestEqualStatesHaveEqualImages(t *testing.T) {
	var first string
	for range 20 {
		s := newStage()
		s.byName = map[string]*node{}
		for _, name := range []string{"a", "b", "c", "d", "e", "f"} {
			s.byName[name] = &node{name: name}
			s.visited[s.byName[name]] = true
		}
		data, err := Encode(s)
		if err != nil {
			t.Fatal(err)
		}
		if first == "" {
			first = string(data)
		}
		if string(data) != first {
			t.Fatal("the image depends on the order of a map")
		}
	}
}

type holder[T any] struct{ Held T }

func (*holder[T]) Receive(actors.Context, actors.Message) {}

type expiry struct{ Place func() }

type loop struct{ loops []loop }

type parent struct {
	own   node
	other *node
}

type stranger struct{}

func (stranger) run() string { return "" }

// The error contains the path to the value.
func TestUnsupportedTypes(t *testing.T) {
	deep := loop{}
	for range 2000 {
		deep = loop{[]loop{deep}}
	}
	intoPart := &parent{}
	intoPart.other = &intoPart.own
	nodes := []node{{}, {}}
	for _, c := range []struct {
		actor actors.Actor
		want  string
	}{
		{&holder[map[string][]*expiry]{}, "Held.Place: functions are not supported"},
		{&holder[chan int]{}, "Held: channels are not supported"},
		{&holder[*int]{}, "Held: a pointer to a bare int can't be part of an image"},
		{&holder[map[continuation]int]{}, "a map whose keys are of type image.continuation can't be part of an image"},
		{&holder[continuation]{stranger{}}, "Held: this image.continuation contains a image.stranger, which its package does not register with image.Types"},
		{&holder[*parent]{intoPart}, "Held.other: this pointer refers to a image.node that is part of another value"},
		{&holder[[2]any]{}, ""},
		{&holder[struct {
			at   *node
			list []node
		}]{struct {
			at   *node
			list []node
		}{&nodes[1], nodes}}, "Held.list: this image.node is part of another value, but a pointer refers to it"},
		{&holder[map[*node]int]{map[*node]int{{}: 1, {}: 2}}, "the keys of a map[*image.node]int are pointers to objects without other references"},
		{&holder[loop]{deep}, "more than 1000 levels deep"},
		{&holder[struct {
			x int `image:"inplace"`
		}]{}, `the tag image:"inplace" is not valid here`},
		{(*stage)(nil), "only pointers to structs are supported as actors"},
	} {
		_, err := Encode(c.actor)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%T: got %v, want %q", c.actor, err, c.want)
		}
	}
}

func TestCheckReportsUnsupportedFields(t *testing.T) {
	if err := Check(newStage()); err != nil {
		t.Error(err)
	}
	for _, c := range []struct {
		actor actors.Actor
		want  string
	}{
		{&holder[*parent]{}, "Held.own: contains a image.node that a pointer might refer to"},
		{&holder[struct {
			list []node
			at   *node
		}]{}, "Held.list: contains a image.node that a pointer might refer to"},
		{&holder[map[string]map[int]expiry]{}, "Held.Place: functions"},
		{&holder[error]{}, "Held: no registered type implements error"},
	} {
		if err := Check(c.actor); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%T: got %v, want %q", c.actor, err, c.want)
		}
	}
}

// Decode returns the type and the field, and doesn't decode anything.
func TestImageOfAnotherBuild(t *testing.T) {
	for _, c := range []struct{ image, here, want string }{
		{"a.T{x int}", "a.T{x int; y string}", "type a.T has changed: field y (string) does not exist in the image"},
		{"a.T{x int; y string}", "a.T{x int}", "type a.T has changed: field y (string) in the image does not exist in this build"},
		{"a.T{x int}", "a.T{x int64}", "type a.T has changed: field x was int in the image and is int64 in this build"},
		{"a.T{x int; y int}", "a.T{y int; x int}", "type a.T has changed: the order of its fields has changed"},
		{"a.T{x a.U}\na.U{int}", "a.T{x a.U}\na.U{string}", `type a.U has changed: it was "int" in the image and is "string" in this build`},
		{"a.T{x a.U}\na.U{int}", "a.T{x a.U}", "type a.U in the image does not exist in this build"},
		{"a.T{x a.U}", "a.T{x a.U}\na.U{int}", "type a.U does not exist in the image"},
		{"a.T{}\na.U{}", "a.U{}\na.T{}", "the order of types has changed"},
	} {
		if err := compareLayouts(c.image, c.here); err == nil || err.Error() != c.want {
			t.Errorf("%s and %s: got %v, want %s", c.image, c.here, err, c.want)
		}
	}
	data, err := Encode(&holder[int]{5})
	if err != nil {
		t.Fatal(err)
	}
	if err := Decode(data, newStage()); !errors.Is(err, ErrOtherLayout) {
		t.Errorf("decoded into another actor: %v", err)
	}
}

func TestTestsReadImageOfTheirProgram(t *testing.T) {
	hosttest.Long(t)
	if output, err := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-count=1", "./testdata/program").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
}

// full returns a stage with all fields set.
func full() *stage {
	s := newStage()
	s.first = &node{name: "a", back: s}
	s.byName = map[string]*node{"a": s.first, "b": {name: "b", next: s.first}}
	s.visited[s.first] = true
	s.offer, s.waits, s.any = &mesos.OfferID{Value: new("o1")}, &admission{agent: s.first}, "any"
	s.message, s.pattern = proto.CloneOf(s.offer), regexp.MustCompile("a")
	s.bytes, s.numbers, s.marks, s.due = []byte("bytes"), []uint16{1, 2}, make([]struct{}, 2), time.Unix(1, 0)
	s.nested = map[string][]inner{"k": {{"t", []int{1, -1}}}}
	return s
}

func TestDamage(t *testing.T) {
	data, err := Encode(full())
	if err != nil {
		t.Fatal(err)
	}
	for end := range data {
		if err := Decode(data[:end], newStage()); !errors.Is(err, ErrDamaged) {
			t.Fatalf("truncated at %d: %v", end, err)
		}
	}
	for i := range data {
		bad := append([]byte{}, data...)
		bad[i] ^= 1 << (i % 8)
		if err := Decode(bad, newStage()); err == nil {
			t.Fatalf("byte %d changed without an error", i)
		}
	}
}

// FuzzDecode decodes modified images with a valid checksum.
func FuzzDecode(f *testing.F) {
	for _, s := range []*stage{newStage(), full()} {
		data, err := Encode(s)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data[:len(data)-checksum])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		into := newStage()
		p, at, err := target(into)
		if err != nil {
			t.Fatal(err)
		}
		if len(data) < len(magic)+1 {
			return
		}
		if err := decodeBody(data, len(magic)+1, p, at); err != nil {
			return
		}
		// Anything that can be decoded can be encoded and decoded again. The name of a time zone may be lost, since
		// Local may be that zone.
		again, err := Encode(into)
		if err != nil {
			t.Skip(err)
		}
		if err := Decode(again, newStage()); err != nil {
			t.Fatal(err)
		}
	})
}

// Several actors of the same kind can be encoded concurrently, even if their types are not known yet.
func TestConcurrentUse(t *testing.T) {
	type fresh struct {
		list []*node
		more map[string]fresher
	}
	var group sync.WaitGroup
	for range 8 {
		group.Go(func() {
			a := &holder[fresh]{fresh{list: []*node{{name: "a"}}, more: map[string]fresher{"b": {}}}}
			data, err := Encode(a)
			if err == nil {
				err = Decode(data, &holder[fresh]{})
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
}

type fresher struct{ At *fresher }
