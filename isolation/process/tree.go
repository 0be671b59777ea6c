package process

import (
	"slices"
	"syscall"

	"github.com/troupe-project/troupe/isolation/internal/plain"
)

// Table contains all processes of the host. It isn't an atomic snapshot, so processes that are created while it is read
// can be missing.
type Table map[int]Stat

// ReadTable reads all processes in /proc.
func ReadTable() Table {
	table := Table{}
	for _, name := range list("/proc") {
		pid, err := plain.ParseInt(name)
		if err != nil {
			continue
		}
		if stat, err := ReadStat(int(pid)); err == nil {
			table[int(pid)] = stat
		}
	}
	return table
}

// Tree is a Table with an index for finding the descendants of many processes.
type Tree struct {
	Table
	children map[int][]int
}

// Tree returns the table with an index of the children.
func (t Table) Tree() Tree {
	children := map[int][]int{}
	for child, stat := range t {
		children[stat.Parent] = append(children[stat.Parent], child)
	}
	for _, list := range children {
		slices.Sort(list)
	}
	return Tree{t, children}
}

// Descendants returns all processes below pid, parents before their children. The result doesn't contain pid itself.
// Unknown processes have no descendants. This includes 0, the parent of init. Otherwise, killing its descendants would
// stop the machine.
func (t Table) Descendants(pid int) []int { return t.Tree().Descendants(pid) }

// Descendants is like Table.Descendants.
func (t Tree) Descendants(pid int) []int {
	if _, known := t.Table[pid]; !known || pid <= 0 {
		return nil
	}
	var found []int
	seen := map[int]bool{pid: true}
	for next := []int{pid}; len(next) > 0; next = next[1:] {
		for _, child := range t.children[next[0]] {
			// Processes that were reparented between two reads could close a circle.
			if !seen[child] {
				seen[child] = true
				found = append(found, child)
				next = append(next, child)
			}
		}
	}
	return found
}

// Descendants is like Table.Descendants, but reads only the processes below pid. This matters if a thousand containers
// terminate at once. As with Table, new processes can be missing.
func Descendants(pid int) []int {
	if _, err := ReadFile("/proc/thread-self/children"); err != nil {
		return ReadTable().Descendants(pid) // The kernel can be built without these lists.
	}
	var found []int
	for next := []int{pid}; len(next) > 0; next = next[1:] {
		children := childrenOf(next[0])
		found, next = append(found, children...), append(next, children...)
	}
	return found
}

// childrenOf returns the children of all threads of a process.
func childrenOf(pid int) []int {
	var found []int
	threads := "/proc/" + plain.Int(pid) + "/task"
	for _, thread := range list(threads) {
		content, _ := ReadFile(threads + "/" + thread + "/children")
		for _, field := range plain.Fields(string(content)) {
			if child, err := plain.ParseInt(field); err == nil {
				found = append(found, int(child))
			}
		}
	}
	slices.Sort(found)
	return found
}

// InSession returns the running processes of a session. This includes processes that were reparented after the exit of
// their parents.
func (t Table) InSession(session int) []int {
	var found []int
	for pid, stat := range t {
		if stat.Session == session && stat.Alive() {
			found = append(found, pid)
		}
	}
	slices.Sort(found)
	return found
}

// StillInSession returns the processes in pids that are running and belong to the session.
func StillInSession(session int, pids []int) []int {
	var found []int
	for _, pid := range pids {
		if stat, err := ReadStat(pid); err == nil && stat.Session == session && stat.Alive() {
			found = append(found, pid)
		}
	}
	return found
}

// list returns the names in a directory, or none if it can't be read. It doesn't use package os.
func list(path string) []string {
	fd, err := retry(func() (int, error) {
		return syscall.Open(path, syscall.O_RDONLY|syscall.O_DIRECTORY|syscall.O_CLOEXEC, 0)
	})
	if err != nil {
		return nil
	}
	defer syscall.Close(fd)
	var names []string
	buffer := make([]byte, 4096)
	for {
		n, err := retry(func() (int, error) { return syscall.ReadDirent(fd, buffer) })
		if err != nil || n <= 0 {
			return names
		}
		_, _, names = syscall.ParseDirent(buffer[:n], -1, names)
	}
}
