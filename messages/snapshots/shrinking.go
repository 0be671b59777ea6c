package snapshots

import "slices"

// significantBytes is the size below which a volume often halves in normal use.
const significantBytes = 1 << 20

// WasEmptied reports whether the size of a volume's data has fallen so far that its files were probably removed.
func WasEmptied(before, after int64) bool { return after*10 < before }

func wasHalved(before, after int64) bool { return before >= significantBytes && after*2 < before }

// BeforeShrinking returns the last snapshot with the data that a later one lacks, because its generation was emptied, or else has lost
// more than half of its size, from one snapshot to the next. It returns nil if there is none. The list is ordered by time.
func BeforeShrinking(list []*Snapshot, later *Snapshot) *Snapshot {
	for _, shrank := range []func(before, after int64) bool{WasEmptied, wasHalved} {
		next := later
		for _, one := range slices.Backward(list) {
			if one.Volume != later.Volume || one.PersistenceId != later.PersistenceId || one.Time > later.Time {
				continue
			}
			// The snapshot in between may have been taken while the files were being removed.
			if shrank(one.Bytes, later.Bytes) && (WasEmptied(one.Bytes, next.Bytes) || wasHalved(one.Bytes, next.Bytes)) {
				return one
			}
			next = one
		}
	}
	return nil
}

// IsAlarming reports whether a shrinking is unlikely in normal use. Logs are truncated and dumps are rotated, and small files vary.
func IsAlarming(before, after *Snapshot) bool {
	return WasEmptied(before.Bytes, after.Bytes) && (after.Bytes == 0 || before.Bytes >= significantBytes)
}
