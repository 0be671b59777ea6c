package tasklogs

import (
	"bytes"
	"cmp"
	"container/heap"
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"sort"
)

// Output is the standard output or standard error of a task.
type Output struct {
	// Files are its parts, oldest first.
	Files []*io.SectionReader
	// Times is sorted. It is empty if the container logger doesn't record times, or if the task has written nothing.
	Times []Mark
	// HasLogger means that the container logger records times. The agent has written the lines before the first one.
	HasLogger bool
	Close     func()
}

// Mark is the time, in seconds since 1970, at which the output from an offset on was written.
type Mark struct{ Time, Offset int64 }

// Lines are complete lines that one stream of a task has written in one second.
type Lines struct {
	Time   int64
	Task   *Task
	Stream string
	// Text ends with a newline. It is empty if there is a Problem.
	Text []byte
	// Problem is the reason why lines of this stream can be missing or out of order.
	Problem string
}

// bufferSize fits in the cache of a processor. maxLine is the length at which lines are split.
const (
	bufferSize = 128 << 10
	maxLine    = 1 << 20
)

// Scan iterates over the matching lines of tasks in the order of time. open returns nil if a stream doesn't exist. The
// query must be valid.
func Scan(ctx context.Context, q Query, tasks []Task, open func(t *Task, stream string) (*Output, error)) iter.Seq[Lines] {
	filter, _ := NewFilter(q.Grep)
	var sources []source
	for i := range tasks {
		for _, stream := range []string{"stdout", "stderr"} {
			task := &tasks[i]
			sources = append(sources, source{task.Started/1e9 - 1, tail(q.Lines, func(yield func(Lines) bool) {
				base := Lines{Time: task.Written / 1e9, Task: task, Stream: stream}
				output, err := open(task, stream)
				if output != nil {
					defer output.Close()
					err = output.scan(ctx, q, filter, base, yield)
				}
				if err != nil {
					base.Problem = err.Error()
					yield(base)
				}
			})})
		}
	}
	return tail(q.Last, merge(sources))
}

var errNoTimes = errors.New("its times are not recorded, so lines from other periods are included; start the agent with --container_logger=rotate")

// scan yields the matching lines of the period. A line has the time of its last byte, or else that of base.
func (o *Output) scan(ctx context.Context, q Query, filter *Filter, base Lines, yield func(Lines) bool) error {
	times := o.Times
	if start := (Mark{Time: base.Task.Started / 1e9}); o.HasLogger && (len(times) == 0 || times[0].Offset > 0 && times[0].Time > start.Time) {
		times = slices.Concat([]Mark{start}, times)
	}
	var size int64
	for _, file := range o.Files {
		size += file.Size()
	}
	offsetOf := func(time int64) int64 {
		switch i := sort.Search(len(times), func(i int) bool { return times[i].Time >= time }); i {
		case len(times):
			return size
		case 0: // The fetcher writes before the first mark.
			return 0
		default:
			return times[i].Offset
		}
	}
	from, to, problem := int64(0), size, error(nil)
	if len(times) == 0 {
		times = []Mark{{Time: base.Time}}
		if size > 0 && (base.Task.Started/1e9 < q.Since || q.Until > 0 && base.Time > q.Until) {
			problem = errNoTimes
		}
	} else if from = offsetOf(q.Since); q.Until > 0 {
		to = offsetOf(q.Until + 1)
	}
	if from >= to {
		return nil
	}
	// Reading begins earlier, because the first line of the period can begin before it.
	offset := max(0, from-bufferSize)
	reader := o.from(offset)
	buffer := make([]byte, 0, min(bufferSize, size-offset+1))
	each := filter.Each
	if q.Indented {
		each = withIndented(filter)
	}
	for mark := 0; offset < to && ctx.Err() == nil; {
		n, err := io.ReadFull(reader, buffer[len(buffer):cap(buffer)])
		buffer = buffer[:len(buffer)+n]
		isLast := err == io.EOF || err == io.ErrUnexpectedEOF
		if err != nil && !isLast {
			return err
		}
		whole := bytes.LastIndexByte(buffer, '\n') + 1
		if isLast || whole == 0 && len(buffer) >= maxLine {
			whole = len(buffer)
		} else if whole == 0 {
			buffer = slices.Grow(buffer, len(buffer))
			continue
		}
		var found []Lines
		each(buffer[:whole], func(begin, end int) {
			last := offset + int64(end) - 1
			if last < from || last >= to {
				return
			}
			for mark+1 < len(times) && times[mark+1].Offset <= last {
				mark++
			}
			if base.Time = times[mark].Time; len(found) == 0 || found[len(found)-1].Time != base.Time {
				found = append(found, base)
			}
			text := &found[len(found)-1].Text
			if *text = append(*text, buffer[begin:end]...); buffer[end-1] != '\n' {
				*text = append(*text, '\n')
			}
		})
		for _, lines := range found {
			if !yield(lines) {
				return nil
			}
		}
		if isLast {
			break
		}
		offset += int64(whole)
		buffer = append(buffer[:0], buffer[whole:]...)
	}
	return problem
}

// withIndented returns a function like Filter.Each that also matches the indented lines after a match. Its texts continue each other.
func withIndented(filter *Filter) func(text []byte, match func(begin, end int)) {
	endsWithMatch := false
	return func(text []byte, match func(begin, end int)) {
		matched := 0 // the end of the last match
		addIndented := func() {
			for matched < len(text) && (text[matched] == ' ' || text[matched] == '\t') {
				end := matched + cmp.Or(bytes.IndexByte(text[matched:], '\n')+1, len(text)-matched)
				match(matched, end)
				matched = end
			}
		}
		if endsWithMatch {
			addIndented()
		}
		filter.Each(text, func(begin, end int) {
			if begin >= matched {
				match(begin, end)
				matched = end
				addIndented()
			}
		})
		endsWithMatch = matched == len(text)
	}
}

// from returns a reader that begins at an offset.
func (o *Output) from(offset int64) io.Reader {
	var rest []io.Reader
	for _, file := range o.Files {
		if offset < file.Size() {
			rest = append(rest, io.NewSectionReader(file, offset, file.Size()-offset))
		}
		offset = max(0, offset-file.Size())
	}
	return io.MultiReader(rest...)
}

// maxTailSize limits the memory of a tail, because lines can be long.
const maxTailSize = 32 << 20

// tail keeps only the last lines, and all problems; 0: no limit.
func tail(limit int64, all iter.Seq[Lines]) iter.Seq[Lines] {
	if limit == 0 {
		return all
	}
	return func(yield func(Lines) bool) {
		var kept, problems []Lines
		count, size, shortened := int64(0), 0, false
		for lines := range all {
			if lines.Problem != "" {
				problems = append(problems, lines)
				continue
			}
			kept, size = append(kept, lines), size+len(lines.Text)
			for count += int64(bytes.Count(lines.Text, []byte{'\n'})); count > limit || size > maxTailSize; count-- {
				length := cmp.Or(bytes.IndexByte(kept[0].Text, '\n')+1, len(kept[0].Text))
				size, shortened = size-length, count <= limit
				if kept[0].Text = kept[0].Text[length:]; len(kept[0].Text) == 0 {
					kept[0], kept = Lines{}, kept[1:]
				}
			}
		}
		if shortened && count < limit {
			note := kept[0]
			note.Text, note.Problem = nil, "earlier lines are omitted, because the last ones exceed 32 MB"
			problems = append(problems, note)
		}
		for _, lines := range append(kept, problems...) {
			if !yield(lines) {
				return
			}
		}
	}
}

// source provides lines in the order of time. None is earlier than start.
type source struct {
	start int64
	lines iter.Seq[Lines]
}

// merge iterates over the lines of all sources in the order of time. It starts a source only when its time has come, so
// that the files of thousands of finished tasks are not open at once.
func merge(sources []source) iter.Seq[Lines] {
	return func(yield func(Lines) bool) {
		var queue cursors
		for i, s := range sources {
			queue = append(queue, &cursor{source: s, index: i, head: Lines{Time: s.start}})
		}
		heap.Init(&queue)
		defer func() {
			for _, c := range queue {
				if c.stop != nil {
					c.stop()
				}
			}
		}()
		for len(queue) > 0 {
			c, more := queue[0], false
			if c.next == nil {
				c.next, c.stop = iter.Pull(c.lines)
			} else if !yield(c.head) {
				return
			}
			if c.head, more = c.next(); more {
				heap.Fix(&queue, 0)
			} else {
				heap.Pop(&queue)
			}
		}
	}
}

// cursor is a source with its next lines.
type cursor struct {
	source
	index int
	head  Lines
	next  func() (Lines, bool)
	stop  func()
}

// cursors is a heap with the earliest lines first.
type cursors []*cursor

func (h cursors) Len() int      { return len(h) }
func (h cursors) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *cursors) Push(c any)   { *h = append(*h, c.(*cursor)) }

func (h cursors) Less(i, j int) bool {
	return h[i].head.Time < h[j].head.Time || h[i].head.Time == h[j].head.Time && h[i].index < h[j].index
}

func (h *cursors) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
