package volumes

import (
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/pattern"
)

// Two copies of a database on the same files destroy them. This file decides whether a writer is such a copy. Marathon uses the rule to
// refuse apps and one-off commands, and agents use it to refuse the tasks of other frameworks. Users can't override a refusal, so a
// doubtful case doesn't count as a copy.

// Writer is a container that can write to a volume.
type Writer struct {
	Command
	// IsRun marks a job or a one-off command. A run must name its program, while an app can rely on its image's default. Other spellings
	// of the same program therefore match too.
	IsRun     bool
	Variables []Variable
	// Volume is the mount of the volume that is compared. Mounts contains all mounts in which the container may keep its data.
	Volume Mount
	Mounts []Mount
}

// Variable is an environment variable. The value of a secret is unknown, so it counts as equal to any value.
type Variable struct {
	Name, Value string
	IsSecret    bool
}

// Mount is a volume or a folder of the host, at a clean path in a container.
type Mount struct{ Source, Path string }

// Copies reports whether w would be a second copy of another writer of its volume: the same database, or the same program without a
// variable that could give it another role.
func (w Writer) Copies(running Writer) bool {
	samePath := w.Volume.Path == running.Volume.Path
	switch {
	case w.ServesDataOf(running):
		return true
	case slices.ContainsFunc(w.Variables, running.lacks):
		return false
	case w.IsRun:
		return samePath && w.spells(running.Command)
	case samePath && w.Program() == running.Program():
		return true
	}
	// If both mount the volume at the same path, w may have fewer variables. A database needs most of them only at its first start.
	return Repository(w.Image) == Repository(running.Image) && w.Shell == running.Shell && slices.Equal(w.Args, running.Args) &&
		(samePath || len(w.Variables) == len(running.Variables))
}

// lacks reports whether w doesn't have a variable, or has another value for it. Passwords are ignored, because they can't give a program
// another role.
func (w Writer) lacks(other Variable) bool {
	return !strings.Contains(strings.ToUpper(other.Name), "PASSWORD") && !slices.ContainsFunc(w.Variables, func(own Variable) bool {
		return own.Name == other.Name && (own.IsSecret || other.IsSecret || own.Value == other.Value)
	})
}

// ServesDataOf reports whether both writers start the same well-known database server on the same data folder, with any variables.
func (w Writer) ServesDataOf(running Writer) bool {
	if w.server() == "" || w.Program() != running.Program() || !slices.Equal(w.foldersInCommand(), running.foldersInCommand()) {
		return false
	}
	own, theirs := w.namedFolders(), running.namedFolders()
	if (own == nil || theirs == nil) && w.Volume.Path != running.Volume.Path {
		return false
	}
	// Without a named folder, the program uses its image's default, which is unknown here. That folder can be in any mount, so all
	// mounts count.
	if own == nil {
		own = w.mountedFolders()
	}
	if theirs == nil {
		theirs = running.mountedFolders()
	}
	return slices.ContainsFunc(theirs, func(f folder) bool { return f.source == running.Volume.Source }) &&
		!slices.ContainsFunc(theirs, func(f folder) bool { return !slices.Contains(own, f) })
}

// folder is a path below the source of a mount. If source is empty, the path is in the container's own file system.
type folder struct{ source, path string }

// locate returns the folder that a path of the container leads to.
func (w Writer) locate(at string) folder {
	at = path.Clean(at)
	found := folder{path: at}
	for _, mount := range w.Mounts {
		if rest, isInside := strings.CutPrefix(at+"/", mount.Path+"/"); isInside && len(rest) <= len(found.path) {
			found = folder{mount.Source, rest}
		}
	}
	return found
}

func (w Writer) mountedFolders() (folders []folder) {
	for _, mount := range w.Mounts {
		folders = append(folders, folder{source: mount.Source})
	}
	return folders
}

// namedFolders returns the folders in variables such as PGDATA. It skips similar variables that contain no path, such as POSTGRES_DB.
func (w Writer) namedFolders() (folders []folder) {
	for _, variable := range w.Variables {
		if variable.IsSecret || !namedvolume.IsDataVariable(variable.Name) {
			continue
		}
		if f := w.locate(variable.Value); f.source != "" || path.IsAbs(f.path) {
			folders = append(folders, f)
		}
	}
	return folders
}

// foldersInCommand returns the paths inside mounts that the command names, as in `postgres -D /data/first` or `-D $FOLDER`.
func (w Writer) foldersInCommand() (folders []folder) {
	isDelimiter := func(r rune) bool { return strings.ContainsRune(" \t\"'="+separators, r) }
	for word := range strings.FieldsFuncSeq(w.Shell+" "+strings.Join(w.Args, " "), isDelimiter) {
		if f := w.locate(w.expand(word)); f.source != "" && f != (folder{source: w.Volume.Source}) {
			folders = append(folders, f)
		}
	}
	return folders
}

// expand replaces the first variable in a word by its value. It expands only one, because repeated expansion could grow without limit.
func (w Writer) expand(word string) string {
	at := reference().FindStringSubmatchIndex(word)
	if at == nil {
		return word
	}
	for _, variable := range w.Variables {
		if variable.Name == word[at[2]:at[3]] && !variable.IsSecret {
			return word[:at[0]] + variable.Value + word[at[1]:]
		}
	}
	return word
}

var reference = pattern.Of(`\$\{?(\w+)\}?`)
