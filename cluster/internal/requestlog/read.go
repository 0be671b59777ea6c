package requestlog

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/internal/samples"
)

// Request is a line of the balancer's access log. In JSON, it has all fields of that line.
type Request struct {
	Time time.Time
	App  string
	line []byte
}

// MarshalJSON implements json.Marshaler.
func (r Request) MarshalJSON() ([]byte, error) { return r.line, nil }

// UnmarshalJSON implements json.Unmarshaler.
func (r *Request) UnmarshalJSON(line []byte) error {
	type fields Request // without this method
	r.line = bytes.Clone(line)
	return json.Unmarshal(line, (*fields)(r))
}

// Query selects requests.
type Query struct {
	// Selects reports whether the requests of an app are wanted.
	Selects func(app string) bool
	// Since is inclusive, and Until exclusive.
	Since, Until time.Time
	// Matches filters the lines.
	Matches func(line []byte) bool
	// Last limits the result to the latest requests.
	Last int
}

// Read returns the selected requests in a balancer's work directory, oldest first. replaced contains the apps of which
// requests since Query.Since may have been replaced by later ones, each with the time of its oldest request.
func Read(workDir string, query Query) (found []Request, replaced map[string]time.Time, err error) {
	files, err := list(workDir)
	if err != nil {
		return nil, nil, err
	}
	replaced = map[string]time.Time{}
	for _, file := range files {
		name, isFormer := strings.CutSuffix(file.Name(), formerSuffix)
		app := appOf(name)
		if !query.Selects(app) || isOlder(file, query.Since.Add(-time.Second)) { // File systems use a coarse clock.
			continue
		}
		content, err := samples.ReadFile(workDir, path.Join(folder, file.Name()), fileSize)
		if errors.Is(err, fs.ErrNotExist) { // It was just renamed or removed.
			continue
		} else if err != nil {
			return nil, nil, err
		}
		for line := range bytes.Lines(content) {
			var request Request
			if json.Unmarshal(line, &request) != nil {
				continue
			}
			if isFormer && request.Time.After(query.Since) {
				replaced[app] = request.Time
			}
			isFormer = false
			if !request.Time.Before(query.Since) && request.Time.Before(query.Until) && query.Matches(line) {
				found = append(found, request)
			}
		}
		found = Latest(found, query.Last)
	}
	return found, replaced, nil
}

// LastLoss returns when a balancer has last failed to write requests. It is zero unless that has happened since a time, and within the
// retention.
func LastLoss(workDir string, since time.Time) time.Time {
	info, err := os.Lstat(path.Join(workDir, lossFile))
	if err != nil || info.ModTime().Before(since) || time.Since(info.ModTime()) > retention {
		return time.Time{}
	}
	return info.ModTime()
}

// Latest sorts requests by their time, and returns the last n.
func Latest(requests []Request, n int) []Request {
	slices.SortStableFunc(requests, func(a, b Request) int { return a.Time.Compare(b.Time) })
	return requests[max(0, len(requests)-n):]
}

// list follows no link out of the work directory, because the balancer has fewer privileges than the agent.
func list(workDir string) (files []fs.DirEntry, err error) {
	root, err := os.OpenRoot(workDir)
	if err == nil {
		defer root.Close()
		files, err = fs.ReadDir(root.FS(), folder)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return files, err
}
