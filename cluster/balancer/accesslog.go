package balancer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/sleep"
)

const (
	// logInterval is the longest time that a line stays in memory while the file is writable.
	logInterval = 100 * time.Millisecond
	// maxUnwritten limits the lines in memory. Requests never wait for the file, so further lines are dropped.
	maxUnwritten = 8 << 20
	// standardOutput is the path of a log that has no file.
	standardOutput = "-"
	// statusAborted is logged if the client has got no response. It is the usual number for that.
	statusAborted = 499
)

// accessLog writes a line of JSON for each request and TCP connection.
type accessLog struct {
	path    string
	lines   zerolog.Logger // writes to unwritten
	log     zerolog.Logger
	dropped func(lines float64)

	file *os.File // nil after a failure; only run uses it
	// torn means that the file ends with an incomplete line.
	torn bool

	mu        sync.Mutex
	unwritten []byte
	overflow  int // number of lines that had no room in unwritten
}

func newAccessLog(path string, log zerolog.Logger, dropped func(lines float64)) *accessLog {
	l := &accessLog{path: path, log: log, dropped: dropped}
	l.lines = zerolog.New(l)
	return l
}

// Write implements io.Writer for one line.
func (l *accessLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.unwritten) < maxUnwritten {
		l.unwritten = append(l.unwritten, line...)
	} else {
		l.overflow++
	}
	return len(line), nil
}

// run writes the lines until ctx ends. Failures don't stop the balancer.
func (l *accessLog) run(ctx context.Context) {
	var batch []byte
	for running, failing := true, false; running; {
		running = sleep.For(ctx, logInterval)
		l.mu.Lock()
		lost := l.overflow
		batch, l.unwritten, l.overflow = l.unwritten, batch[:0], 0
		l.mu.Unlock()
		if len(batch) == 0 {
			continue
		}
		written, err := l.append(batch)
		lost += bytes.Count(batch[written:], []byte("\n"))
		if l.dropped(float64(lost)); lost > 0 && !failing {
			l.log.Error().Str("file", l.path).Err(cmp.Or(err, errSlowLog)).Msg("dropping lines of the access log")
		}
		failing = lost > 0
	}
	if l.path != standardOutput {
		l.file.Close()
	}
}

var errSlowLog = errors.New("writing is too slow")

func (l *accessLog) append(lines []byte) (written int, err error) {
	if err := l.open(); err != nil {
		return 0, err
	}
	if l.torn {
		if _, err := l.file.WriteString("\n"); err != nil {
			return 0, err
		}
	}
	written, err = l.file.Write(lines)
	l.torn = written > 0 && lines[written-1] != '\n'
	return written, err
}

// open makes file the one at the path. After logrotate has renamed it, that is a new one, so no signal is needed.
func (l *accessLog) open() (err error) {
	if l.path == standardOutput {
		l.file = os.Stdout
		return nil
	}
	current, _ := l.file.Stat()
	if named, err := os.Stat(l.path); err == nil && os.SameFile(current, named) {
		return nil
	}
	l.file.Close()
	l.torn = false
	l.file, err = os.OpenFile(l.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o640)
	return err
}

// outcome is what the access log says about a request, apart from the request itself. It is also the response writer.
type outcome struct {
	http.ResponseWriter
	began                  time.Time
	client                 client
	status                 int // 0: there is no response yet
	bytes                  int64
	app, version, instance string
	// waited is the time until the response has begun.
	waited time.Duration
	// failure is the reason why the response of the instance is missing or incomplete.
	failure string
	// complete is false if the response was cut off.
	complete bool
	// body is that of the request, if it is streamed to an instance. buffered means that it was read as a whole instead.
	body     *streamedBody
	buffered bool
}

// WriteHeader implements http.ResponseWriter.
func (o *outcome) WriteHeader(status int) {
	if status >= http.StatusOK {
		if o.status = status; o.waited == 0 {
			o.waited = time.Since(o.began)
		}
	}
	o.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (o *outcome) Write(data []byte) (int, error) {
	n, err := o.ResponseWriter.Write(data)
	o.bytes += int64(n)
	return n, err
}

// Unwrap is for http.ResponseController.
func (o *outcome) Unwrap() http.ResponseWriter { return o.ResponseWriter }

// logRequest writes the line for a request, with at most limit bytes of each of its texts. It omits the user and the header Referer,
// which can contain credentials and queries.
func (o *outcome) logRequest(to *zerolog.Logger, r *http.Request, limit int) {
	line, cut := o.begin(to), func(text string) string { return text[:min(len(text), limit)] }
	line.Str("method", cut(r.Method)).Str("scheme", o.client.scheme()).Str("host", cut(domainOf(r.Host))).Str("path", cut(sentPath(r.URL)))
	addOptional(line, "query", cut(withoutValues(r.URL.RawQuery)))
	addOptional(line, "user_agent", cut(r.UserAgent()))
	o.send(line.Str("protocol", r.Proto).Float64("wait_ms", float64(o.waited.Microseconds())/1000))
}

// addConnection logs a connection at a TCP port.
func (l *accessLog) addConnection(port int32, o *outcome) {
	o.send(o.begin(&l.lines).Int32("port", port).Str("protocol", "TCP"))
}

func (o *outcome) begin(to *zerolog.Logger) *zerolog.Event {
	var began [len(logTimeFormat)]byte
	return to.Log().Bytes("time", o.began.UTC().AppendFormat(began[:0], logTimeFormat)).Str("client", o.client.String())
}

// send completes a line of the access log.
func (o *outcome) send(line *zerolog.Event) {
	line.Int("status", cmp.Or(o.status, statusAborted)).Int64("bytes", o.bytes)
	line.Float64("duration_ms", float64(time.Since(o.began).Microseconds())/1000)
	addOptional(line, "app", o.app)
	addOptional(line, "version", o.version)
	addOptional(line, "instance", o.instance)
	addOptional(line, "error", o.failure)
	if !o.complete {
		line.Bool("aborted", true)
	}
	line.Send()
}

func addOptional(line *zerolog.Event, key, value string) {
	if value != "" {
		line.Str(key, value)
	}
}

const logTimeFormat = "2006-01-02T15:04:05.000Z"

// withoutValues returns the names in a query. A part without a value may itself be a token, also with Base64's padding.
func withoutValues(query string) string {
	var names []string
	for part := range strings.SplitSeq(query, "&") {
		if name, value, _ := strings.Cut(part, "="); strings.Trim(value, "=") != "" {
			names = append(names, name)
		}
	}
	return strings.Join(names, "&")
}
