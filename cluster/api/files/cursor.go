package files

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/outputfiles"
)

// A cursor is a position in the output of a task whose files are rotated: stdout, stdout.1 and so on. It consists of the
// identity of a file and an offset, and therefore stays valid when the file gets another name. If the file was removed,
// reading continues with the oldest one. Clients don't interpret cursors.
type cursor struct {
	file   uint64
	offset int64
}

func (c cursor) String() string { return fmt.Sprintf("%d-%d", c.file, c.offset) }

func parseCursor(text string) (c cursor, err error) {
	file, offset, _ := strings.Cut(text, "-")
	c.file, err = strconv.ParseUint(file, 10, 64)
	if err == nil {
		c.offset, err = strconv.ParseInt(offset, 10, 64)
	}
	if err != nil || c.offset < 0 {
		return c, fmt.Errorf("invalid cursor %q", text)
	}
	return c, nil
}

// generation is one of the files of an output.
type generation struct {
	*os.File
	identity uint64
	size     int64
}

// identityOf returns a number that no other file in the directory has had. The inode number alone isn't sufficient,
// because new files often get that of a removed one.
func identityOf(file *os.File) (uint64, error) {
	var status unix.Statx_t
	if err := unix.Statx(int(file.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_INO|unix.STATX_BTIME, &status); err != nil {
		return 0, fmt.Errorf("read %s: %w", file.Name(), err)
	}
	return status.Ino + uint64(status.Btime.Sec)*1e9 + uint64(status.Btime.Nsec), nil
}

// generations opens the files of an output, newest first, until wanted returns true. The caller must close them, also
// after an error.
func (t *Tree) generations(virtual string, wanted func(generation) bool) (found []generation, err error) {
	// During a rotation, one name is missing, and a file can appear twice. A task can create more files with such names.
	for n, missing := 0, 0; missing < 2 && n <= outputfiles.MaxFiles; n++ {
		name := virtual
		if n > 0 {
			name = fmt.Sprint(virtual, ".", n)
		}
		file, info, err := t.openFile(name)
		if err != nil && n > 0 {
			missing++
			continue
		}
		if err != nil {
			return found, err
		}
		missing = 0
		identity, err := identityOf(file)
		if err != nil {
			file.Close()
			return found, err
		}
		g := generation{file, identity, info.Size()}
		if len(found) > 0 && found[len(found)-1].identity == identity {
			file.Close()
			continue
		}
		if found = append(found, g); wanted(g) {
			return found, nil
		}
	}
	return found, nil
}

// partLimit is the maximum size of a part. It is larger than ReadLimit, so that readers keep up with fast tasks.
const partLimit = 1 << 20

// part is a piece of an output, with the cursor after it.
type part struct {
	data []byte
	next cursor
	// lost means that the file of the given cursor has been removed, so that output is missing. isLast means that nothing follows yet.
	lost, isLast bool
}

// readOn reads output from a cursor. At the end of the output, the data is empty.
func (t *Tree) readOn(virtual string, from cursor, length int64) (part, error) {
	found, err := t.generations(virtual, func(g generation) bool { return g.identity == from.file })
	defer closeAll(found)
	if err != nil {
		return part{}, err
	}
	at := len(found) - 1
	lost := found[at].identity != from.file
	if lost || from.offset > found[at].size { // The file was removed or truncated.
		from = cursor{found[at].identity, 0}
	}
	for at > 0 && from.offset == found[at].size {
		at--
		from = cursor{found[at].identity, 0}
	}
	if length < 0 || length > partLimit {
		length = partLimit
	}
	data := make([]byte, min(length, found[at].size-from.offset))
	n, err := found[at].ReadAt(data, from.offset)
	if err != nil && err != io.EOF {
		return part{}, fmt.Errorf("read %s: %w", virtual, err)
	}
	from.offset += int64(n)
	return part{data[:n], from, lost, at == 0 && from.offset == found[at].size}, nil
}

// last returns the cursor before the last lines of an output. If lines is negative, it is the beginning.
func (t *Tree) last(virtual string, lines int64) (cursor, error) {
	found, err := t.generations(virtual, func(generation) bool { return false })
	defer closeAll(found)
	if err != nil {
		return cursor{}, err
	}
	buffer := make([]byte, ReadLimit)
	newer := int64(0) // bytes in newer files, which are empty for a moment after a rotation
	for _, g := range found {
		if lines == 0 {
			return cursor{g.identity, g.size}, nil
		}
		for end := g.size; end > 0 && lines > 0; {
			begin := max(0, end-ReadLimit)
			n, err := g.ReadAt(buffer[:end-begin], begin)
			if err != nil && err != io.EOF {
				return cursor{}, fmt.Errorf("read %s: %w", virtual, err)
			}
			for n--; n >= 0; n-- {
				after := begin + int64(n) + 1
				if buffer[n] != '\n' || newer == 0 && after == g.size { // A newline at the end of the output doesn't start another line.
					continue
				}
				if lines--; lines == 0 {
					return cursor{g.identity, after}, nil
				}
			}
			end = begin
		}
		newer += g.size
	}
	return cursor{found[len(found)-1].identity, 0}, nil
}

func closeAll(found []generation) {
	for _, g := range found {
		g.Close()
	}
}

// readCursor handles /files/read?path&cursor, which Mesos doesn't have. The parameter cursor is that of the previous
// response. If it is empty, the output begins with the last lines, or with the offset in the current file. The parameter
// since, in seconds since 1970, omits what was written earlier. With the parameter times, the response says when the lines
// were written, if this is known. If all output is requested and its beginning was removed, the response has truncated.
// With end, another request would return nothing yet.
func (t *Tree) readCursor(w http.ResponseWriter, r *http.Request, virtual string, offset, length int64) {
	query, tree := web.Query(r), t.To(access.Rights(r))
	lines, refusal := number(r, "lines")
	since, refused := number(r, "since")
	if refusal = cmp.Or(refusal, refused); refusal != nil {
		refusal.Send(w)
		return
	}
	var from cursor
	var truncated bool
	var err error
	switch text := query.Get("cursor"); {
	case text != "":
		if from, err = parseCursor(text); err != nil {
			web.BadRequest("%s.\n", err.Error()).Send(w)
			return
		}
	case offset >= 0:
		var found []generation
		found, err = tree.generations(virtual, func(generation) bool { return true })
		if err == nil {
			from = cursor{found[0].identity, min(offset, found[0].size)}
		}
		closeAll(found)
	default:
		if from, err = tree.last(virtual, lines); err != nil || since < 0 {
			truncated = lines < 0 && tree.beginningRemoved(virtual)
			break
		}
		var after cursor
		if after, err = tree.since(virtual, since); errors.Is(err, ErrNotFound) {
			web.BadRequest("The times of this output are not recorded; start the agent with --container_logger=rotate.\n").Send(w)
			return
		} else if err == nil {
			from, err = tree.later(virtual, from, after)
		}
	}
	var read part
	if err == nil {
		read, err = tree.readOn(virtual, from, length)
	}
	if err != nil {
		refusalOf(err).Send(w)
		return
	}
	data, from := read.data, read.next
	var times []lineTime
	if query.Has("times") && len(data) > 0 {
		times = tree.timesOf(virtual, data, from)
	}
	content := base64.StdEncoding.EncodeToString(data)
	if query.Get("encoding") != "base64" {
		whole := withoutPartialRune(data)
		from.offset -= int64(len(data) - len(whole))
		content = string(whole)
	}
	dst := state.Text([]byte{'{'}, "data", content)
	dst = state.Text(dst, "cursor", from.String())
	if len(times) > 0 {
		dst = appendTimes(dst, times)
	}
	if read.lost {
		dst = append(dst, `,"lost":true`...)
	}
	if read.isLast && from == read.next {
		dst = append(dst, `,"end":true`...)
	}
	if truncated {
		dst = append(dst, `,"truncated":true`...)
	}
	if since >= 0 {
		dst = state.Int(dst, "since", since) // so that clients notice agents that ignore the parameter
	}
	web.JSON(w, r, web.NewBody(append(dst, '}')))
}

// withoutPartialRune cuts an incomplete character at the end of a text, unless there is nothing else.
func withoutPartialRune(text []byte) []byte {
	for n := 1; n < min(utf8.UTFMax, len(text)); n++ {
		if rest := text[len(text)-n:]; utf8.RuneStart(rest[0]) {
			if !utf8.FullRune(rest) {
				return text[:len(text)-n]
			}
			break
		}
	}
	return text
}

// refusalOf is like Refusal for requests that read a file.
func refusalOf(err error) *web.Refusal {
	if errors.Is(err, ErrIsDirectory) {
		return web.BadRequest("Cannot read a directory.\n")
	}
	return Refusal(err)
}
