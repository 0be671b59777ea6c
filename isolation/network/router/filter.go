package router

import (
	"encoding/binary"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

var protocols = map[string]byte{"tcp": unix.IPPROTO_TCP, "udp": unix.IPPROTO_UDP}

// filter is the nftables table of a router. The rules (rules.go) are constant, so a change only touches elements of sets.
// It keeps the wanted elements, and writes the differences in one transaction.
type filter struct {
	inNamespace func(func() error) error
	conn        *nftables.Conn
	// written is the layout of the table in the kernel; zero if the table must be replaced.
	written layout
	// trafficRead is the time of the last read of trafficSet; zero if the table has been replaced since then.
	trafficRead time.Time

	classes, permits, sizes, targets, refused, containers, internal, ports set
	// pickers contains the number of services for each number of targets, and writtenPickers the existing chains.
	pickers        map[uint32]int
	writtenPickers map[uint32]bool
}

// data is a key or value with one or two parts of four bytes.
type data [8]byte

func pair(first, second [4]byte) (d data) {
	copy(d[:], first[:])
	copy(d[4:], second[:])
	return d
}

func one(part [4]byte) data { return pair(part, [4]byte{}) }

func number(n uint32) (part [4]byte) {
	binary.NativeEndian.PutUint32(part[:], n)
	return part
}

func portPart(port uint16) [4]byte { return [4]byte{byte(port >> 8), byte(port)} }

// set is a set or map of nftables.
type set struct {
	*nftables.Set
	wanted map[data]data
	// former contains the value in the kernel of each changed key; nil if it has none.
	former map[data]*data
}

func (s *set) put(key, value data) {
	s.remember(key)
	s.wanted[key] = value
}

func (s *set) remove(key data) {
	s.remember(key)
	delete(s.wanted, key)
}

func (s *set) toggle(key data, exists bool) {
	if s.remove(key); exists {
		s.put(key, data{})
	}
}

func (s *set) remember(key data) {
	if _, known := s.former[key]; known || s.former == nil {
		return
	}
	s.former[key] = nil
	if value, exists := s.wanted[key]; exists {
		s.former[key] = &value
	}
}

// replace sets all elements. It returns the keys that had another value.
func (s *set) replace(elements map[data]data) (changed []data) {
	for key, value := range s.wanted {
		if next, exists := elements[key]; !exists || next != value {
			changed = append(changed, key)
			s.remove(key)
		}
	}
	for key, value := range elements {
		s.put(key, value)
	}
	return changed
}

// write adds the differences to a transaction; all elements if the set is new.
func (s *set) write(conn *nftables.Conn, isNew bool) (err error) {
	var added, removed []nftables.SetElement
	keys := maps.Keys(s.former)
	if isNew {
		keys = maps.Keys(s.wanted)
	}
	for key := range keys {
		value, exists := s.wanted[key]
		if former := s.former[key]; former != nil && !isNew {
			if exists && value == *former {
				continue
			}
			removed = append(removed, nftables.SetElement{Key: key[:s.KeyType.Bytes]})
		}
		if exists {
			added = append(added, nftables.SetElement{Key: key[:s.KeyType.Bytes], Val: value[:s.DataType.Bytes]})
		}
	}
	s.former = map[data]*data{}
	const perMessage = 1000 // An attribute of netlink has at most 64 KB.
	for piece := range slices.Chunk(removed, perMessage) {
		err = errors.Join(err, conn.SetDeleteElements(s.Set, piece))
	}
	for piece := range slices.Chunk(added, perMessage) {
		err = errors.Join(err, conn.SetAddElements(s.Set, piece))
	}
	return err
}

func newFilter(inNamespace func(func() error) error) *filter {
	f := &filter{inNamespace: inNamespace, pickers: map[uint32]int{}}
	f.classes.Set, f.permits.Set, f.sizes.Set, f.targets.Set = classMap, permitSet, sizeMap, targetMap
	f.refused.Set, f.containers.Set, f.internal.Set, f.ports.Set = refusedSet, containerSet, internalSet, portMap
	for _, s := range f.sets() {
		s.wanted = map[data]data{}
	}
	return f
}

func (f *filter) sets() []*set {
	return []*set{&f.classes, &f.permits, &f.sizes, &f.targets, &f.refused, &f.containers, &f.internal, &f.ports}
}

// clearTable removes the members and services.
func (f *filter) clearTable() {
	for _, s := range []*set{&f.classes, &f.permits, &f.sizes, &f.targets, &f.refused} {
		s.wanted, s.former = map[data]data{}, nil
	}
	f.pickers, f.written = map[uint32]int{}, layout{}
}

func (f *filter) setClass(address netip.Addr, class uint32) {
	if f.classes.remove(one(address.As4())); class != 0 {
		f.classes.put(one(address.As4()), one(number(class)))
	}
}

func (f *filter) setPermit(client, target uint32, exists bool) {
	f.permits.toggle(pair(number(client), number(target)), exists)
}

// setTargets sets the targets of a virtual address, and returns the removed ones. Remaining targets keep their
// positions if possible, so that a change of one instance writes at most two elements.
func (f *filter) setTargets(virtual netip.Addr, targets []netip.Addr) (removed []netip.Addr) {
	key, unplaced := virtual.As4(), map[data]bool{}
	for _, target := range targets {
		unplaced[one(target.As4())] = true
	}
	formerSize := f.sizes.wanted[one(key)]
	before, after := binary.NativeEndian.Uint32(formerSize[:]), uint32(len(unplaced))
	var free []data
	for n := range max(before, after) {
		position := pair(key, number(n))
		target := f.targets.wanted[position]
		if n < before && !unplaced[target] {
			removed = append(removed, netip.AddrFrom4([4]byte(target[:4])))
		}
		switch {
		case n >= after:
			f.targets.remove(position)
		case n < before && unplaced[target]:
			delete(unplaced, target)
		default:
			free = append(free, position)
		}
	}
	for target := range unplaced {
		f.targets.put(free[0], target)
		free = free[1:]
	}
	f.countPicker(before, -1)
	f.countPicker(after, 1)
	if f.sizes.remove(one(key)); after > 0 {
		f.sizes.put(one(key), one(number(after)))
	}
	f.refused.toggle(one(key), after == 0)
	return removed
}

func (f *filter) countPicker(size uint32, difference int) {
	if f.pickers[size] += difference; size == 0 || f.pickers[size] == 0 {
		delete(f.pickers, size)
	}
}

// removeService removes a virtual address that has no targets.
func (f *filter) removeService(virtual netip.Addr) { f.refused.remove(one(virtual.As4())) }

// setContainers sets the addresses and published ports of this host. It returns the ports that have lost their target.
func (f *filter) setContainers(isInternal map[netip.Addr]bool, published map[destination]netip.AddrPort) (changed []destination) {
	containers, internal, ports := map[data]data{}, map[data]data{}, map[data]data{}
	for address := range isInternal {
		if containers[pair(address.As4(), address.As4())] = (data{}); isInternal[address] {
			internal[one(address.As4())] = data{}
		}
	}
	for port, target := range published {
		ports[pair([4]byte{port.protocol}, portPart(port.port))] = pair(target.Addr().As4(), portPart(target.Port()))
	}
	f.containers.replace(containers)
	f.internal.replace(internal)
	for _, key := range f.ports.replace(ports) {
		changed = append(changed, destination{protocol: key[0], port: binary.BigEndian.Uint16(key[4:])})
	}
	return changed
}

func (f *filter) isInternal(address netip.Addr) bool {
	_, found := f.internal.wanted[one(address.As4())]
	return found
}

// write changes the table in one transaction. After an error, the next call replaces the table.
func (f *filter) write(l layout) error {
	if f.conn == nil {
		err := f.inNamespace(func() (err error) {
			f.conn, err = nftables.New(nftables.AsLasting(), nftables.WithSockOptions(enlargeBuffers))
			return err
		})
		if err != nil {
			return err
		}
	}
	var err error
	isNew := f.written != l
	if isNew {
		err, f.writtenPickers, f.trafficRead = f.addTable(l), map[uint32]bool{}, time.Time{}
	}
	for _, s := range f.sets() {
		err = errors.Join(err, s.write(f.conn, isNew))
	}
	if err = errors.Join(err, f.writePickers()); err == nil {
		err = f.conn.Flush()
	}
	if f.written = l; err != nil {
		f.close()
	}
	return err
}

// enlargeBuffers lets a transaction contain the largest table. The kernel allocates only what is used.
func enlargeBuffers(conn *netlink.Conn) error {
	const size = 128 << 20
	return errors.Join(conn.SetWriteBuffer(size), conn.SetReadBuffer(size))
}

func (f *filter) close() {
	if f.conn != nil {
		f.conn.CloseLasting()
	}
	f.conn, f.written = nil, layout{}
}

// addTable replaces the table with one that has empty sets.
func (f *filter) addTable(l layout) error {
	f.conn.AddTable(table) // so that there is one to delete
	f.conn.DelTable(table)
	f.conn.AddTable(table)
	err := errors.Join(f.conn.AddSet(pickerMap, nil), f.conn.AddSet(waitingSet, nil), f.conn.AddSet(attemptSet, nil), f.conn.AddSet(trafficSet, nil))
	for _, s := range f.sets() {
		err = errors.Join(err, f.conn.AddSet(s.Set, nil))
	}
	for _, c := range chains(l) {
		c.add(f.conn)
	}
	return err
}

// writePickers adds and removes the chains that pick one of a number of targets.
func (f *filter) writePickers() (err error) {
	for size := range f.pickers {
		if !f.writtenPickers[size] {
			c := picker(size)
			c.add(f.conn)
			key, verdict := number(size), &expr.Verdict{Kind: expr.VerdictGoto, Chain: c.Name}
			err = errors.Join(err, f.conn.SetAddElements(pickerMap, []nftables.SetElement{{Key: key[:], VerdictData: verdict}}))
			f.writtenPickers[size] = true
		}
	}
	for size := range f.writtenPickers {
		if f.pickers[size] == 0 {
			key := number(size)
			err = errors.Join(err, f.conn.SetDeleteElements(pickerMap, []nftables.SetElement{{Key: key[:]}}))
			f.conn.DelChain(picker(size).Chain)
			delete(f.writtenPickers, size)
		}
	}
	return err
}
