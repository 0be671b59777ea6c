// Package requestlog keeps the failed and slow requests of each app in the work directory of a load balancer. The balancer adds
// lines of JSON to a Log, and the agent on its host reads them with Read, also while the balancer is down.
//
// An app has two files of at most fileSize. When the current one is full, it replaces the former one, so the requests of one app
// never displace those of another. The files aren't synced: a crash or a full disk loses lines, and readers skip incomplete ones.
// Readers learn of failed writes from LastLoss.
package requestlog

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/sleep"
)

const (
	folder = "requests"
	// lossFile is empty, and its modification time is that of the last failed write. Setting this needs no space on a full disk.
	lossFile = "requests-lost"
	// formerSuffix marks the older file of an app. IDs can't contain it.
	formerSuffix = "~"
	fileSize     = 512 << 10
	// retention is how long a file stays after its last line, which also removes those of deleted apps.
	retention = 7 * 24 * time.Hour
	// writeInterval combines the writes while many requests fail.
	writeInterval = 100 * time.Millisecond
)

// fileOf returns the name of an app's current file. As in the IDs of tasks, underscores stand for slashes.
func fileOf(app string) string { return strings.ReplaceAll(strings.TrimPrefix(app, "/"), "/", "_") }

func appOf(file string) string { return "/" + strings.ReplaceAll(file, "_", "/") }

// Log writes the files. Requests never wait for the disk.
type Log struct {
	dir, lossPath string
	log           zerolog.Logger
	added         chan struct{}

	mu        sync.Mutex
	unwritten map[string][]byte // by app
}

// New returns the log in a balancer's work directory.
func New(workDir string, log zerolog.Logger) *Log {
	return &Log{
		dir: filepath.Join(workDir, folder), lossPath: filepath.Join(workDir, lossFile),
		log: log, added: make(chan struct{}, 1), unwritten: map[string][]byte{},
	}
}

// Add keeps a line with its line break, unless the app's unwritten lines already fill a file.
func (l *Log) Add(app string, line []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.unwritten[app])+len(line) < fileSize {
		l.unwritten[app] = append(l.unwritten[app], line...)
	}
	select {
	case l.added <- struct{}{}:
	default:
	}
}

// Run writes the added lines, and removes expired files, until ctx ends.
func (l *Log) Run(ctx context.Context) {
	hourly := time.NewTicker(time.Hour)
	defer hourly.Stop()
	l.removeExpired()
	if _, err := os.Stat(l.lossPath); err != nil {
		l.setLoss(time.Unix(0, 0)) // After an error, the first loss tries again.
	}
	for running, failing := true, false; running; {
		select {
		case <-hourly.C:
			l.removeExpired()
		case <-l.added:
			sleep.For(ctx, writeInterval)
		case <-ctx.Done():
		}
		running = ctx.Err() == nil
		err := l.flush()
		if err != nil && !failing {
			l.log.Error().Err(err).Msg("failed to keep failed and slow requests")
		}
		failing = err != nil
	}
}

func (l *Log) flush() (err error) {
	l.mu.Lock()
	batch := l.unwritten
	l.unwritten = map[string][]byte{}
	l.mu.Unlock()
	for app, lines := range batch {
		err = errors.Join(err, l.append(filepath.Join(l.dir, fileOf(app)), lines))
	}
	if err != nil {
		err = errors.Join(err, l.setLoss(time.Now()))
	}
	return err
}

func (l *Log) setLoss(at time.Time) error {
	return cmp.Or(os.WriteFile(l.lossPath, nil, 0o600), os.Chtimes(l.lossPath, at, at))
}

func (l *Log) append(path string, lines []byte) error {
	if err := os.MkdirAll(l.dir, 0o700); err != nil {
		return err
	}
	if info, err := os.Stat(path); err == nil && info.Size()+int64(len(lines)) >= fileSize {
		// Filling the file first keeps the most lines.
		fitting := bytes.LastIndexByte(lines[:max(0, fileSize-info.Size()-1)], '\n') + 1
		if err := cmp.Or(appendLines(path, lines[:fitting]), os.Rename(path, path+formerSuffix)); err != nil {
			return err
		}
		lines = lines[fitting:]
	}
	return appendLines(path, lines)
}

// appendLines begins with a line break, because the last write may have been incomplete.
func appendLines(path string, lines []byte) error {
	if len(lines) == 0 {
		return nil
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(append([]byte{'\n'}, lines...))
	return errors.Join(err, file.Close())
}

func (l *Log) removeExpired() {
	files, _ := os.ReadDir(l.dir) // The directory is created with the first line.
	for _, file := range files {
		if isOlder(file, time.Now().Add(-retention)) {
			os.Remove(filepath.Join(l.dir, file.Name()))
		}
	}
}

func isOlder(file fs.DirEntry, limit time.Time) bool {
	info, err := file.Info()
	return err == nil && info.ModTime().Before(limit)
}
