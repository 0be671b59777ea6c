package compose

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/text"
)

// This file plans the deployment of an edited file that has its own volume, because a service can write to it. The cluster stores the
// digest of the file that filled the volume, so it is known on any computer which side has changed.

// StoredFile describes the only file in a volume.
type StoredFile struct {
	Digest   string
	Modified time.Time
}

// Digest returns the SHA-256 of a file's content, in hexadecimal.
func Digest(content io.Reader) (string, error) {
	hash := sha256.New()
	_, err := io.Copy(hash, content)
	return fmt.Sprintf("%x", hash.Sum(nil)), err
}

// DigestOf returns the digest of a file on this machine; empty for a folder, or if it can't be read.
func DigestOf(path string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	if digest, err := Digest(file); err == nil {
		return digest
	}
	return ""
}

// checkFile is like checkFolder, but returns the change for an edited file. It reads the volume only in that case.
func (p *Project) checkFile(ctx context.Context, cluster Cluster, volume Volume) ([]NewVolume, error) {
	use := p.folderUses[volume.ID]
	wanted := DigestOf(use.root)
	switch {
	case wanted == "", !use.written, use.switching != "", !volume.Restored:
		return nil, p.checkFolder(volume)
	case wanted == volume.SourceDigest:
		return nil, nil
	case volume.SourceDigest == "":
		return p.checkFileWithoutDigest(ctx, cluster, volume, wanted)
	}
	stored, err := cluster.ReadFile(ctx, volume.ID)
	if err != nil {
		return nil, fmt.Errorf("compare the edited file %s with its volume: %w", p.relative(use.root), err)
	}
	replacement := p.replacementOf(volume, stored)
	if stored.Digest != volume.SourceDigest && stored.Digest != wanted {
		replacement.Loss = fmt.Sprintf("loses what services have written to %s, which has also changed in the project; a copy is kept. "+
			"To keep their version, undo the edit; to merge it, get it with: troupe volume backup %s - | tar -xOf -", p.relative(use.root), volume.ID)
	}
	return []NewVolume{replacement}, nil
}

// checkFileWithoutDigest handles a volume that version 0.4.0 or earlier has filled. Only times show an edit, and a new checkout looks
// like one. A file that services have written therefore causes only the warning of checkFolder.
func (p *Project) checkFileWithoutDigest(ctx context.Context, cluster Cluster, volume Volume, wanted string) ([]NewVolume, error) {
	filled, _ := time.Parse(time.RFC3339, volume.CreatedAt)
	if _, isEdited := changedSince(p.folderUses[volume.ID].root, filled); !isEdited {
		return nil, nil
	}
	switch stored, err := cluster.ReadFile(ctx, volume.ID); {
	case err == nil && stored.Digest == wanted:
		return nil, nil
	case err == nil && volume.Generation == 1 && !stored.Modified.After(filled):
		return []NewVolume{p.replacementOf(volume, stored)}, nil
	}
	return nil, p.checkFolder(volume)
}

func (p *Project) replacementOf(volume Volume, stored StoredFile) NewVolume {
	use := p.folderUses[volume.ID]
	return NewVolume{Name: volume.ID, Folder: use.root, Replaces: stored.Digest, Note: "gets the edited " + p.relative(use.root)}
}

// labelFileUsers makes an edited file a change of the services that mount it, so that a deployment follows their dependencies and waits
// for their health. Without an edit, they keep their labels.
func (p *Project) labelFileUsers(volume Volume, isEdited bool) {
	use := p.folderUses[volume.ID]
	for _, one := range p.Apps {
		labels, _ := one.Fields["labels"].(object)
		if labels == nil || !use.written || !slices.Contains(use.apps, one.ID) {
			continue
		}
		stored, _ := field(p.existing.Apps[one.ID], "labels", marathon.RefilledLabel).(string)
		entries := slices.DeleteFunc(text.SplitList(stored), func(entry string) bool { return !strings.HasPrefix(entry, volume.ID+"@") })
		if isEdited {
			entries = []string{fmt.Sprint(volume.ID, "@", volume.Generation+1)}
		}
		if others, _ := labels[marathon.RefilledLabel].(string); len(entries) > 0 {
			labels[marathon.RefilledLabel] = strings.Join(distinct(append(text.SplitList(others), entries...)), ",")
		}
	}
}
