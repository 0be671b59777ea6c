package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
)

// Groups assigns groups of the host to directories that containers of different users share (--volume_gid_range). All
// these users can write to a directory, because their processes belong to its group.
type Groups struct {
	first, last uint32
	record      string // path of the file that contains held

	mu   sync.Mutex
	held map[string]uint32 // by the path of the directory
}

// OpenGroups parses the range, such as [10000-20000], and reads the groups that a previous agent assigned.
func OpenGroups(text, record string) (*Groups, error) {
	g := &Groups{record: record, held: map[string]uint32{}}
	if _, err := fmt.Sscanf(strings.ReplaceAll(text, " ", ""), "[%d-%d]", &g.first, &g.last); err != nil || g.first == 0 || g.last < g.first {
		return nil, fmt.Errorf("invalid range %q; expected the first and last group ID, such as [10000-20000]", text)
	}
	if os.Geteuid() != 0 {
		return nil, errors.New("assigning groups to volumes requires root")
	}
	if err := host.ReadJSON(record, &g.held); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("find the groups of volumes: %w", err)
	}
	return g, nil
}

// Gauges reports the number of groups and of free ones.
func (g *Groups) Gauges(add func(name string, value float64)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	total := float64(g.last-g.first) + 1
	add("volume_gid_manager/volume_gids_total", total)
	add("volume_gid_manager/volume_gids_free", total-float64(len(g.held)))
}

// Share returns the group of the directory path below root. The first call assigns a group to all files in it.
func (g *Groups) Share(root *os.Root, path string) (uint32, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	full := filepath.Join(root.Name(), path)
	if group, found := g.held[full]; found {
		return group, nil
	}
	for held := range g.held { // any order: a set
		if _, err := os.Lstat(held); errors.Is(err, os.ErrNotExist) {
			delete(g.held, held) // The volume was destroyed.
		}
	}
	used := map[uint32]bool{}
	for _, group := range g.held { // any order: a set
		used[group] = true
	}
	group := g.first
	for ; used[group]; group++ {
	}
	if group > g.last {
		return 0, fmt.Errorf("all groups of --volume_gid_range=[%d-%d] are in use", g.first, g.last)
	}
	g.held[full] = group
	if err := g.save(); err != nil {
		return 0, err
	}
	if err := assign(root, path, int(group), fs.ModeSetgid|0o070); err != nil {
		// The next call must try again. If the files can't be reset, the group remains in use.
		if assign(root, path, 0, 0) == nil {
			delete(g.held, full)
		}
		return 0, errors.Join(err, g.save())
	}
	return group, nil
}

// Release frees the groups of all directories below a sandbox whose containers have exited. The files get the group of
// root.
func (g *Groups) Release(sandbox string) error {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	var errs []error
	before := len(g.held)
	for full := range g.held { // any order: a set
		path, err := filepath.Rel(sandbox, full)
		if err != nil || !filepath.IsLocal(path) {
			continue
		}
		root, err := taskfiles.OpenSandbox(sandbox)
		if err == nil {
			err = assign(root, path, 0, 0)
			root.Close()
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, err) // The group remains in use, because its members could read the files.
			continue
		}
		delete(g.held, full)
	}
	if len(g.held) < before {
		errs = append(errs, g.save())
	}
	return errors.Join(errs...)
}

func (g *Groups) save() error { return host.WriteJSON(g.record, g.held) }

// assign changes the group of all files below a directory. The directories get the additional mode, which lets members
// of the group create files that belong to it. Without a mode, it removes these bits.
func assign(root *os.Root, path string, group int, mode fs.FileMode) error {
	return fs.WalkDir(root.FS(), path, func(name string, entry fs.DirEntry, err error) error {
		if err == nil {
			err = assignOne(root, name, entry, group, mode)
		}
		if name != path && errors.Is(err, fs.ErrNotExist) { // A task has removed the file in the meantime.
			return nil
		}
		return err
	})
}

func assignOne(root *os.Root, name string, entry fs.DirEntry, group int, mode fs.FileMode) error {
	if err := root.Lchown(name, -1, group); err != nil || !entry.IsDir() {
		return err
	}
	info, err := entry.Info()
	if err != nil {
		return err
	}
	if mode == 0 {
		return root.Chmod(name, info.Mode()&^(fs.ModeSetgid|0o020))
	}
	return root.Chmod(name, info.Mode()|mode)
}

// OwnedBy reports whether a user owns a file below root.
func OwnedBy(root *os.Root, path string, uid uint32) bool {
	info, err := root.Stat(path)
	return err == nil && info.Sys().(*syscall.Stat_t).Uid == uid
}
