// Package values contains the conversions that Marathon and its parts share.
package values

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// OrDefault sets a field that has no value.
func OrDefault[T any](field **T, value T) {
	if *field == nil {
		*field = &value
	}
}

// TextOf returns nil for an empty string.
func TextOf(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

// IfText returns the text if the condition is true, and an empty string otherwise.
func IfText(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

// CountTrue returns the number of true conditions.
func CountTrue(conditions ...bool) (n int) {
	for _, condition := range conditions {
		if condition {
			n++
		}
	}
	return n
}

// SortedKeys returns the keys of a map in ascending order.
func SortedKeys[K cmp.Ordered, V any](of map[K]V) []K {
	if len(of) == 0 { // Most maps of a definition are empty, and iterating allocates memory.
		return nil
	}
	return slices.Sorted(maps.Keys(of))
}

// TextsOf returns the strings in a list; other values become empty strings.
func TextsOf(list *structpb.ListValue) []string {
	texts := make([]string, len(list.GetValues()))
	for i, value := range list.GetValues() {
		texts[i] = value.GetStringValue()
	}
	return texts
}

// Seconds converts a number of seconds from a client. More than a century means forever, since it would exceed the
// range.
func Seconds(n float64) time.Duration {
	const century = 100 * 365 * 24 * time.Hour
	return time.Duration(min(n*float64(time.Second), float64(century)))
}

// TimeFormat is the format of all times. Formatted times sort chronologically.
const TimeFormat = "2006-01-02T15:04:05.000Z"

// TimeText formats a time for clients; empty for the zero time.
func TimeText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(TimeFormat)
}

// Scalar returns an unreserved resource with an amount.
func Scalar(name string, value float64) *mesos.Resource {
	return &mesos.Resource{Name: &name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &value}}
}

// PortsResource returns the resource with these ports, except 0.
func PortsResource(ports []int32) *mesos.Resource {
	var ranges []resources.Range
	for _, number := range ports {
		if number != 0 {
			ranges = append(ranges, resources.Range{Begin: uint64(number), End: uint64(number)})
		}
	}
	return &mesos.Resource{Name: new("ports"), Type: mesos.Value_RANGES.Enum(), Ranges: resources.NewRanges(ranges...).Proto()}
}

// PortRange returns the range that contains one port.
func PortRange(number int32) resources.Ranges {
	return resources.NewRanges(resources.Range{Begin: uint64(number), End: uint64(number)})
}

// SameMessage is proto.Equal with a shortcut for shared and missing messages.
func SameMessage[M interface {
	comparable
	proto.Message
}](a, b M) bool {
	return a == b || proto.Equal(a, b)
}
