package snapshots

import "testing"

func TestBeforeShrinking(t *testing.T) {
	const mb = 1 << 20
	for name, c := range map[string]struct {
		sizes    []int64
		want     int // index; -1: none
		alarming bool
	}{
		"emptied":           {[]int64{9, 5, 0, 0}, 1, true},
		"initialized again": {[]int64{900 * mb, 0, 40 * mb}, 0, true},
		"in two steps":      {[]int64{900 * mb, 200 * mb, 50 * mb}, 0, true},
		"halved":            {[]int64{10 * mb, 4 * mb, 4 * mb}, 0, false},
		"small and emptied": {[]int64{9000, 88}, 0, false},
		"small and halved":  {[]int64{9000, 4000}, -1, false},
		"grown again":       {[]int64{10 * mb, 0, 6 * mb}, -1, false},
		"gradual":           {[]int64{10 * mb, 7 * mb, 4 * mb}, -1, false},
		"always empty":      {[]int64{0, 0}, -1, false},
	} {
		list := []*Snapshot{{PersistenceId: "former", Bytes: 1000 * mb}}
		for i, size := range c.sizes {
			list = append(list, &Snapshot{Time: int64(i), Bytes: size})
		}
		latest := list[len(list)-1]
		if got := BeforeShrinking(list, latest); (got == nil) != (c.want < 0) || got != nil && (got != list[c.want+1] || IsAlarming(got, latest) != c.alarming) {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
