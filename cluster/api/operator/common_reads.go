package operator

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/troupe-project/troupe/cluster/api/files"
	"github.com/troupe-project/troupe/cluster/api/internal/verbosity"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/units"
)

// This file contains read calls that master and agent have in common.

func flags(values map[string]string) []*mesos.Flag {
	return web.Convert(slices.Sorted(maps.Keys(values)), func(name string) *mesos.Flag { return &mesos.Flag{Name: &name, Value: new(values[name])} })
}

func version(b state.Build) *mesos.VersionInfo {
	optional := func(text string) *string {
		if text == "" {
			return nil
		}
		return &text
	}
	return &mesos.VersionInfo{
		Version: &b.Version, BuildDate: &b.Date, BuildTime: &b.Time, BuildUser: &b.User,
		GitSha: optional(b.GitSHA), GitBranch: optional(b.GitBranch), GitTag: optional(b.GitTag),
	}
}

func metricList(s metrics.Snapshot) []*mesos.Metric {
	return web.Convert(s.Names(), func(name string) *mesos.Metric { return &mesos.Metric{Name: &name, Value: new(s[name])} })
}

func (q *question[Call, Response]) listFiles(tree *files.Tree, path string) []*mesos.FileInfo {
	list, err := tree.To(q.who).List(path)
	if err != nil {
		q.refusal = files.Refusal(err)
	}
	return web.Convert(list, files.Info.Message)
}

func (q *question[Call, Response]) readFile(tree *files.Tree, path string, offset uint64, length *uint64) ([]byte, *uint64) {
	limit := int64(files.ReadLimit)
	if length != nil {
		limit = int64(min(*length, files.ReadLimit))
	}
	data, _, size, err := tree.To(q.who).Read(path, int64(min(offset, math.MaxInt64)), limit)
	switch {
	case errors.Is(err, files.ErrIsDirectory):
		q.refusal = web.BadRequest("Cannot read a directory.\n")
	case err != nil:
		q.refusal = files.Refusal(err)
	}
	return data, new(uint64(size))
}

// timeInfo converts seconds since 1970 to nanoseconds, with the same rounding as Mesos. It returns nil for 0.
func timeInfo(seconds float64) *mesos.TimeInfo {
	if seconds == 0 {
		return nil
	}
	return &mesos.TimeInfo{Nanoseconds: proto.Int64(int64(seconds * 1e9))}
}

// listings are the types of responses that consist of potentially large lists.
var listings = []string{"GET_STATE", "GET_TASKS", "GET_EXECUTORS", "GET_FRAMEWORKS", "GET_AGENTS"}

// writeLists encodes a message that contains only lists of messages, or other such messages, in pieces. It includes
// empty lists, except for deprecated ones.
func writeLists(m protoreflect.Message, write func(add func(dst []byte) []byte)) {
	write(func(dst []byte) []byte { return append(dst, '{') })
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		if field.Options().(*descriptorpb.FieldOptions).GetDeprecated() {
			continue
		}
		write(func(dst []byte) []byte { return state.Field(dst, string(field.Name())) })
		if !field.IsList() {
			writeLists(m.Get(field).Message(), write)
			continue
		}
		write(func(dst []byte) []byte { return append(dst, '[') })
		list := m.Get(field).List()
		for n := range list.Len() {
			write(func(dst []byte) []byte {
				return codec.AppendJSON(state.Separate(dst), list.Get(n).Message().Interface())
			})
		}
		write(func(dst []byte) []byte { return append(dst, ']') })
	}
	write(func(dst []byte) []byte { return append(dst, '}') })
}

// appendLists appends such a message.
func appendLists(dst []byte, m proto.Message) []byte {
	writeLists(m.ProtoReflect(), func(add func([]byte) []byte) { dst = add(dst) })
	return dst
}

// ToggleLogging handles /logging/toggle?level=1&duration=10mins.
func ToggleLogging(w http.ResponseWriter, r *http.Request) {
	query := web.Query(r)
	switch {
	case !query.Has("level") && !query.Has("duration"):
		web.Send(w, r, "text/plain", web.NewBody(fmt.Appendln(nil, verbosity.Raised())))
		return
	case !query.Has("duration"):
		web.BadRequest("Expecting 'duration=value' in query.\n").Send(w)
		return
	case !query.Has("level"):
		web.BadRequest("Expecting 'level=value' in query.\n").Send(w)
		return
	}
	level, err := strconv.ParseUint(query.Get("level"), 10, 31)
	if err != nil {
		web.BadRequest("Invalid level '%s'.\n", query.Get("level")).Send(w)
		return
	}
	duration, err := units.ParseDuration(query.Get("duration"))
	if err == nil && duration < 0 {
		err = errors.New("a duration can't be negative")
	}
	if err != nil {
		web.BadRequest("%v.\n", err).Send(w)
		return
	}
	verbosity.Raise(uint32(level), duration)
	web.Empty(w, http.StatusOK)
}
