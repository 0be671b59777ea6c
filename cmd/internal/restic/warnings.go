package restic

import (
	"strings"
	"sync"

	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// maxWarnings is the number of bytes that are kept from each end of restic's error output, and maxError limits a message.
const (
	maxWarnings = 32 << 10
	maxError    = 400
)

// warningLog keeps the beginning and the end of restic's error output. It can be read while restic runs.
type warningLog struct {
	mu         sync.Mutex
	head, tail []byte
	written    int64
}

func (l *warningLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	room := min(maxWarnings-len(l.head), len(p))
	l.head, l.tail = append(l.head, p[:room]...), append(l.tail, p[room:]...)
	l.tail = l.tail[max(0, len(l.tail)-maxWarnings):]
	l.written += int64(len(p))
	return len(p), nil
}

// size returns the number of bytes that were written.
func (l *warningLog) size() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.written
}

// String returns the text without passwords.
func (l *warningLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return snapshots.Redact(string(l.head) + string(l.tail))
}

func (l *warningLog) lastLine() string {
	text := strings.TrimSpace(l.String())
	return shorten(text[strings.LastIndexByte(text, '\n')+1:])
}

// summarize returns the first warning of restic, which usually has the cause, and its final error.
func summarize(warnings string) string {
	first, _, _ := strings.Cut(strings.TrimSpace(warnings), "\n")
	summary := shorten(strings.TrimPrefix(first, "Fatal: "))
	if at := strings.LastIndex(warnings, "\nFatal: "); at >= 0 {
		last, _, _ := strings.Cut(warnings[at+len("\nFatal: "):], "\n")
		summary = shorten(last) + " (" + summary + ")"
	}
	return summary
}

// retryNotice matches restic's announcement of a retry, which would be misleading in a final error.
var retryNotice = pattern.Of(` returned error, retrying after \S+:`)

func shorten(line string) string {
	line = retryNotice().ReplaceAllString(line, ":")
	if line = strings.Join(strings.Fields(line), " "); len(line) > maxError {
		line = line[:maxError] + "…"
	}
	return strings.ToValidUTF8(line, "?")
}
