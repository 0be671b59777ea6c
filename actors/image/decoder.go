package image

import (
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"time"
	"unsafe"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/codec"
)

// decoder reads one image. For invalid data, it panics with a failure, which Decode converts to an error.
type decoder struct {
	data []byte
	next int
	// owed is the minimum number of bytes that the announced values still need. It prevents allocations that exceed the
	// remaining data.
	owed    int
	types   []reflect.Type
	objects []object
	filled  int               // number of objects that are complete or in late
	late    map[uint64]object // maps that wait for their entries, by number
	depth   int
}

func (d *decoder) damaged(format string, args ...any) {
	panic(failure{fmt.Errorf("%w at byte %d: %s", ErrDamaged, d.next, fmt.Sprintf(format, args...))})
}

func (d *decoder) left() int { return len(d.data) - d.next }

func (d *decoder) take(n int) []byte {
	if n > d.left() {
		d.damaged("unexpected end of data")
	}
	d.next += n
	return d.data[d.next-n : d.next]
}

func (d *decoder) number() uint64 {
	n, size := binary.Uvarint(d.data[d.next:])
	if size <= 0 {
		d.damaged("a number is truncated or too large")
	}
	d.next += size
	return n
}

func (d *decoder) signed() int64 {
	n := d.number()
	return int64(n>>1) ^ -int64(n&1)
}

// claim reads a number of elements, each of which takes at least `least` bytes, and adds their size to owed. The stored
// value is one higher, since 0 means that nothing is present: a slice is nil, or a map follows later.
func (d *decoder) claim(least int) (n int, present bool) {
	switch number := d.number(); {
	case number == 0:
		return 0, false
	case number-1 > uint64((d.left()-d.owed)/max(least, 1)):
		d.damaged("a length exceeds the remaining data")
	default:
		n = int(number - 1)
	}
	d.owed += n * least
	return n, true
}

func (d *decoder) text() []byte {
	n := d.number()
	if n > uint64(d.left()) {
		d.damaged("a length exceeds the remaining data")
	}
	return d.take(int(n))
}

// root restores the actor's struct and everything that it refers to.
func (d *decoder) root(p *plan, at unsafe.Pointer) {
	d.introduced(p.typ)
	d.objects = append(d.objects, object{plan: p, at: at})
	d.filled = 1
	d.value(p, at)
	d.drain()
	for len(d.late) > 0 {
		n := d.number()
		o, ok := d.late[n-1]
		if !ok {
			d.damaged("object %d is not a map that waits for its entries", n-1)
		}
		delete(d.late, n-1)
		if !d.entries(o) {
			d.damaged("the entries of object %d are missing", n-1)
		}
		d.drain()
	}
	if d.left() > 0 {
		d.damaged("%d unexpected bytes at the end", d.left())
	}
}

func (d *decoder) drain() {
	for ; d.filled < len(d.objects); d.filled++ {
		o := d.objects[d.filled]
		d.owed -= o.plan.least
		switch {
		case o.plan.shape != mapping:
			d.value(o.plan, o.at)
		case d.entries(o):
		case o.plan.key.shape != pointer:
			d.damaged("a %s has no entries", o.plan.typ)
		default:
			d.late[uint64(o.number)] = o
		}
	}
}

// introduced reads the number of a type and, the first time, its name and layout. If expected is nil, any type is
// accepted.
func (d *decoder) introduced(expected reflect.Type) reflect.Type {
	n := d.number()
	if n == 0 || n > uint64(len(d.types))+1 {
		d.damaged("unknown type number %d", n)
	}
	if n <= uint64(len(d.types)) {
		t := d.types[n-1]
		if expected != nil && t != expected {
			d.damaged("found a %s, expected a %s", t, expected)
		}
		return t
	}
	name, text := string(d.text()), d.text()
	t := expected
	if t == nil {
		var err error
		if t, err = typeNamed(name); err != nil {
			panic(failure{fmt.Errorf("%w: %w", ErrOtherLayout, err)})
		}
	} else if asInProgram(typeName(t)) != asInProgram(name) {
		panic(failure{fmt.Errorf("%w: it was created from a %s, not a %s", ErrOtherLayout, name, typeName(t))})
	}
	l := layoutOf(planOf(t))
	if l.problem != nil {
		panic(failure{l.problem})
	}
	if err := compareLayouts(asInProgram(string(text)), asInProgram(l.text)); err != nil {
		panic(failure{fmt.Errorf("%w: %w", ErrOtherLayout, err)})
	}
	d.types = append(d.types, t)
	return t
}

// value restores the value at `at`.
func (d *decoder) value(p *plan, at unsafe.Pointer) {
	switch p.shape {
	case boolean:
		b := d.take(1)[0]
		if b > 1 {
			d.damaged("invalid bool value %d", b)
		}
		*(*bool)(at) = b == 1
	case signed:
		if !storeSigned(at, p.size, d.signed()) {
			d.damaged("a number is too large for a %s", p.typ)
		}
	case unsigned:
		if !storeUnsigned(at, p.size, d.number()) {
			d.damaged("a number is too large for a %s", p.typ)
		}
	case float:
		if p.size == 4 {
			*(*float32)(at) = math.Float32frombits(binary.LittleEndian.Uint32(d.take(4)))
		} else {
			*(*float64)(at) = math.Float64frombits(binary.LittleEndian.Uint64(d.take(8)))
		}
	case text:
		*(*string)(at) = string(d.text())
	case bytes:
		*(*[]byte)(at) = d.bytes()
	case slice:
		d.slice(p, at)
	case array:
		for i := range p.length {
			d.value(p.element, unsafe.Add(at, uintptr(i)*p.element.size))
		}
	case structure:
		for i := range p.fields {
			f := &p.fields[i]
			if f.inplace {
				d.existingValue(f, unsafe.Add(at, f.offset))
				continue
			}
			d.value(f.plan, unsafe.Add(at, f.offset))
		}
	case pointer:
		*(*unsafe.Pointer)(at) = d.reference(p.element, nil)
	case mapping:
		*(*unsafe.Pointer)(at) = d.reference(p, nil)
	case interfacing:
		d.interfaceValue(p, at)
	case moment:
		*(*time.Time)(at) = d.moment()
	case expression:
		d.expression((*regexp.Regexp)(at))
	case choice:
		switch n := d.number(); {
		case n > uint64(len(p.choices)):
			d.damaged("function %d does not exist for this field", n)
		case n == 0:
			*(*unsafe.Pointer)(at) = nil
		default:
			*(*unsafe.Pointer)(at) = p.choices[n-1]
		}
	case message:
		d.message(p, at)
	default:
		fail("%s: %s", p.typ, p.problem)
	}
}

func (d *decoder) bytes() []byte {
	n, present := d.claim(1)
	if !present {
		return nil
	}
	d.owed -= n
	return append([]byte{}, d.take(n)...)
}

func (d *decoder) slice(p *plan, at unsafe.Pointer) {
	least := max(p.element.least, 1)
	n, present := d.claim(least)
	if !present {
		*(*sliceHeader)(at) = sliceHeader{}
		return
	}
	d.enter()
	made := reflect.MakeSlice(reflect.SliceOf(p.element.typ), n, n)
	for i := range n {
		d.owed -= least
		if p.element.least == 0 {
			d.number()
		}
		d.value(p.element, unsafe.Add(made.UnsafePointer(), uintptr(i)*p.element.size))
	}
	*(*sliceHeader)(at) = sliceHeader{made.UnsafePointer(), n, n}
	d.depth--
}

func (d *decoder) enter() {
	if d.depth++; d.depth > maxDepth {
		d.damaged("values are nested more than %d levels deep", maxDepth)
	}
}

func (d *decoder) nested(p *plan, at unsafe.Pointer) {
	d.enter()
	d.value(p, at)
	d.depth--
}

// reference reads the number of a pointer's target or of a map. The first time, it creates the object or uses the
// existing one, and queues it to read its contents later.
func (d *decoder) reference(p *plan, place unsafe.Pointer) unsafe.Pointer {
	n := d.number()
	switch {
	case n == 0:
		return nil
	case n <= uint64(len(d.objects)):
		o := d.objects[n-1]
		if o.plan != p {
			d.damaged("object %d is a %s, expected a %s", n-1, o.plan.typ, p.typ)
		}
		return o.at
	case n != uint64(len(d.objects))+1:
		d.damaged("unexpected object number %d", n-1)
	}
	if d.owed += p.least; d.owed > d.left() {
		d.damaged("the contents of objects are missing")
	}
	switch {
	case place != nil:
	case p.shape == mapping:
		place = reflect.MakeMap(p.typ).UnsafePointer()
	default:
		place = reflect.New(p.typ).UnsafePointer()
	}
	d.objects = append(d.objects, object{p, place, uint32(n - 1)})
	return place
}

// isNil checks for a nil interface and skips it.
func (d *decoder) isNil() bool {
	if d.left() > 0 && d.data[d.next] == 0 {
		d.next++
		return true
	}
	return false
}

// interfaceValue restores an interface.
func (d *decoder) interfaceValue(p *plan, at unsafe.Pointer) {
	target := reflect.NewAt(p.typ, at).Elem()
	if d.isNil() {
		target.SetZero()
		return
	}
	t := d.introduced(nil)
	if !t.AssignableTo(p.typ) {
		d.damaged("a %s can't hold a %s", p.typ, t)
	}
	value := reflect.New(t)
	d.nested(planOf(t), value.UnsafePointer())
	target.Set(value.Elem())
}

// existingValue restores the existing value in an interface.
func (d *decoder) existingValue(f *field, at unsafe.Pointer) {
	target := reflect.NewAt(f.typ, at).Elem()
	if d.isNil() {
		target.SetZero()
		return
	}
	if target.IsNil() {
		panic(failure{fmt.Errorf("%w: field %s has a value in the image, but not in the new actor", ErrOtherLayout, f.name)})
	}
	held := target.Elem()
	t := d.introduced(held.Type())
	if concrete := planOf(t); concrete.shape == pointer {
		if held.IsNil() || d.reference(concrete.element, held.UnsafePointer()) != held.UnsafePointer() {
			d.damaged("field %s contains another object", f.name)
		}
		return
	}
	value := reflect.New(t)
	value.Elem().Set(held)
	d.nested(planOf(t), value.UnsafePointer())
	target.Set(value.Elem())
}

func (d *decoder) moment() time.Time {
	seconds, nanos := d.signed(), d.number()
	if nanos >= uint64(time.Second) {
		d.damaged("invalid time with %d nanoseconds", nanos)
	}
	t := time.Unix(seconds, int64(nanos))
	switch place := d.number(); place {
	case inUTC:
		return t.UTC()
	case inLocal:
		return t
	case inZone:
		name, offset := string(d.text()), d.signed()
		if offset <= -maxZone || offset >= maxZone {
			d.damaged("invalid time zone offset of %d s", offset)
		}
		return t.In(time.FixedZone(name, int(offset)))
	default:
		d.damaged("invalid time location %d", place)
		return t
	}
}

const maxZone = 48 * 60 * 60 // seconds

func (d *decoder) expression(at *regexp.Regexp) {
	compiled, err := regexp.Compile(string(d.text()))
	if err != nil {
		d.damaged("%v", err)
	}
	*at = *compiled
}

func (d *decoder) message(p *plan, at unsafe.Pointer) {
	m := reflect.NewAt(p.typ, at).Interface().(proto.Message)
	if err := (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(d.text(), m); err != nil {
		d.damaged("a %s: %s", p.typ, errorText(err))
	}
	codec.SettleEnums(m)
}
