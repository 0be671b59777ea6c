package restic

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/messages/snapshots"
)

// Tags of restic's snapshots. Troupe ignores those that have neither tagData nor tagMark.
const (
	tagData = "troupe"
	tagMark = "troupe-mark"
	// tagKey relates a snapshot to its mark.
	tagKey = "key="
	// tagTree is the hash of the files that a mark confirms. Version 0.2.0 didn't write it.
	tagTree = "tree="
	// tagOwner identifies the cluster that may still mark a snapshot.
	tagOwner = "owner="
	// tagVolume and tagState are for people who use restic directly.
	tagVolume = "volume="
	tagState  = "state"
	// tagDescription contains the number of the format, and a snapshots.Snapshot as JSON in base64.
	tagDescription = "mark1="
)

// stored is an entry of `restic snapshots --json`.
type stored struct {
	ID   string
	Tree string
	Time time.Time
	Tags []string
}

func (s stored) has(tag string) bool { return slices.Contains(s.Tags, tag) }

func (s stored) value(prefix string) string {
	for _, tag := range s.Tags {
		if value, found := strings.CutPrefix(tag, prefix); found {
			return value
		}
	}
	return ""
}

// shortID returns the ID that restic prints.
func shortID(id string) string { return id[:min(len(id), 8)] }

// stored returns Troupe's snapshots and marks. restic skips those that it can't read, and incomplete then has its warning.
func (r Repository) stored(ctx context.Context) (all []stored, incomplete string, err error) {
	return r.selected(ctx, "--tag="+tagData, "--tag="+tagMark)
}

// selected is like stored for the snapshots that the arguments of `restic snapshots` select.
func (r Repository) selected(ctx context.Context, args ...string) (all []stored, incomplete string, err error) {
	out, err := r.run(ctx, call{args: append([]string{"snapshots", "--json", "--no-lock"}, args...), skipsUnreadable: true})
	if err != nil {
		return nil, "", err
	}
	// Notes about the cache can precede the list.
	lines := strings.Split(strings.TrimSpace(string(out.result)), "\n")
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &all); err != nil {
		return nil, "", fmt.Errorf("read restic's list of snapshots: %w", err)
	}
	for line := range strings.Lines(out.warnings) {
		if strings.Contains(strings.ToLower(line), "snapshot") {
			incomplete = shorten(line)
		}
	}
	return all, incomplete, nil
}

// List returns the complete snapshots, oldest first. If some may be missing, incomplete has the reason. It takes no lock.
func (r Repository) List(ctx context.Context) (list []*snapshots.Snapshot, incomplete string, err error) {
	all, incomplete, err := r.stored(ctx)
	if err != nil {
		return nil, "", err
	}
	list, unknown := marked(all)
	return list, cmp.Or(unknown, incomplete), nil
}

// marked returns the snapshots that have a mark, oldest first. incomplete names a mark that can't be decoded.
func marked(all []stored) (list []*snapshots.Snapshot, incomplete string) {
	// `restic repair` and `restic rewrite` keep the tags of a snapshot, but remove files from it.
	type identity struct{ key, tree string }
	ids := map[identity]string{}
	for _, one := range all {
		if key := one.value(tagKey); one.has(tagData) {
			ids[identity{key, one.Tree}], ids[identity{key: key}] = one.ID, one.ID
		}
	}
	slices.SortStableFunc(all, func(a, b stored) int { return a.Time.Compare(b.Time) })
	for _, one := range all {
		id := ids[identity{one.value(tagKey), one.value(tagTree)}]
		if !one.has(tagMark) || id == "" {
			continue
		}
		snapshot := &snapshots.Snapshot{}
		text, err := base64.RawURLEncoding.DecodeString(one.value(tagDescription))
		if err = cmp.Or(err, protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(text, snapshot)); err != nil {
			incomplete = "the mark " + shortID(one.ID) + " has an unknown format; a later version of Troupe may have written it"
			continue
		}
		snapshot.Id = shortID(id) // `restic copy` and `restic tag` change it.
		list = append(list, snapshot)
	}
	slices.SortStableFunc(list, func(a, b *snapshots.Snapshot) int { return cmp.Compare(a.Time, b.Time) })
	return list, incomplete
}

// Mark confirms a saved snapshot. The caller must know that nothing was removed from the repository since its backup began.
// Mark fails unless List can find the snapshot afterwards.
func (r Repository) Mark(ctx context.Context, snapshot *snapshots.Snapshot) error {
	text, err := protojson.Marshal(snapshot)
	if err != nil {
		return err
	}
	saved, incomplete, err := r.selected(ctx, "--", snapshot.Id)
	if err != nil {
		return err
	}
	if len(saved) != 1 {
		return fmt.Errorf("the new snapshot %s can't be read: %s", snapshot.Id, incomplete)
	}
	tags := []string{tagMark, tagKey + snapshot.Key, tagTree + saved[0].Tree, tagDescription + base64.RawURLEncoding.EncodeToString(text)}
	mark, err := r.backUp(ctx, call{args: []string{"--stdin", "--stdin-filename=mark"}, input: []byte("complete\n")}, tags)
	if err != nil {
		return err
	}
	both, incomplete, err := r.selected(ctx, "--", snapshot.Id, mark.ID)
	if list, _ := marked(both); err == nil && len(list) == 0 {
		err = fmt.Errorf("the new snapshot %s can't be listed: %s", snapshot.Id, cmp.Or(incomplete, "the repository lacks its mark or its tags"))
	}
	return err
}

// Delete removes snapshots with their marks. Their data remains until Prune.
func (r Repository) Delete(ctx context.Context, list []*snapshots.Snapshot) error {
	return r.forget(ctx, list, nil)
}

// unmarkedAge is the age at which Prune removes another cluster's snapshot that has no mark. A younger snapshot may still get its
// mark.
const unmarkedAge = 7 * 24 * time.Hour

// Prune is like Delete. It also removes abandoned snapshots without a mark, and then the data that no snapshot uses. The cluster
// that is named by owner must have no running backup.
func (r Repository) Prune(ctx context.Context, list []*snapshots.Snapshot, owner string) error {
	isAbandoned := func(one stored) bool {
		return owner != "" && one.value(tagOwner) == owner || time.Since(one.Time) > unmarkedAge
	}
	if err := r.forget(ctx, list, isAbandoned); err != nil {
		return err
	}
	_, err := r.run(ctx, call{args: []string{"prune", "--quiet"}})
	if r.failedAtRespondingTarget(ctx, err) {
		// restic repacks partly used files before it deletes any, which fails on a full target. This run only deletes, and leaves the
		// repacking to the next prune.
		_, err = r.run(ctx, call{args: []string{"prune", "--quiet", "--max-repack-size=0"}})
	}
	return cmp.Or(r.diagnose(ctx, err, []string{"check"}), err)
}

// forget removes the snapshots of a list. If isAbandoned isn't nil, forget also removes each snapshot without a mark for which it
// returns true.
func (r Repository) forget(ctx context.Context, list []*snapshots.Snapshot, isAbandoned func(stored) bool) error {
	all, incomplete, err := r.stored(ctx)
	if err != nil {
		return err
	}
	if isAbandoned != nil && incomplete != "" { // A missing mark may only be unreadable.
		return fmt.Errorf("the list of snapshots is incomplete: %s", incomplete)
	}
	selected, parts := map[string]bool{}, map[string]int{}
	for _, snapshot := range list {
		selected[snapshot.Key] = true
	}
	for _, one := range all {
		parts[one.value(tagKey)]++
	}
	var ids []string
	for _, one := range all {
		key := one.value(tagKey)
		if key != "" && (selected[key] || isAbandoned != nil && parts[key] == 1 && isAbandoned(one)) {
			ids = append(ids, one.ID)
		}
	}
	const idsPerCall = 1000
	for some := range slices.Chunk(ids, idsPerCall) {
		out, err := r.run(ctx, call{args: append([]string{"forget", "--quiet"}, some...)})
		if err == nil && strings.Contains(out.warnings, "unable to remove") { // Some versions exit with 0.
			err = fmt.Errorf("restic forget: %s", summarize(out.warnings))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
