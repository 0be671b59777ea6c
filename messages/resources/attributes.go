package resources

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// ParseAttributes parses an agent's flag --attributes: "rack:2;u:[1-3];zone:west". A value is a number if possible,
// ranges in brackets, or otherwise text. Spaces are removed. Names can be repeated, although this is not recommended.
// Errors wrap ErrSyntax or ErrInvalid and contain the position.
func ParseAttributes(s string) ([]*mesos.Attribute, error) {
	var attributes []*mesos.Attribute
	offset := 0
	for piece := range strings.SplitAfterSeq(strings.ReplaceAll(s, "\n", ";"), ";") {
		text := strings.TrimSuffix(piece, ";")
		if strings.TrimSpace(text) != "" {
			attribute, err := parseAttribute(text)
			if err != nil {
				return nil, fmt.Errorf("parse attributes, at %q (offset %d): %w", text, offset, err)
			}
			attributes = append(attributes, attribute)
		}
		offset += len(piece)
	}
	return attributes, nil
}

func parseAttribute(text string) (*mesos.Attribute, error) {
	name, rest, ok := strings.Cut(text, ":")
	name = strings.TrimSpace(name)
	if !ok || name == "" {
		return nil, fmt.Errorf("%w: expected name:value, such as rack:2", ErrSyntax)
	}
	v, err := parseValue(rest)
	if err != nil {
		return nil, err
	}
	attribute := &mesos.Attribute{Name: &name, Type: v.kind.Enum()}
	switch v.kind {
	case mesos.Value_SCALAR:
		attribute.Scalar = &mesos.Value_Scalar{Value: &v.scalar}
	case mesos.Value_RANGES:
		if err := v.checkRanges(); err != nil {
			return nil, err
		}
		attribute.Ranges = NewRanges(v.ranges...).Proto()
	case mesos.Value_TEXT:
		attribute.Text = &mesos.Value_Text{Value: &v.text}
	default:
		return nil, fmt.Errorf("%w: attributes can't be sets; use text or ranges", ErrInvalid)
	}
	return attribute, nil
}

// ValidateAttribute checks the name, the type and the corresponding field. The error wraps ErrInvalid.
func ValidateAttribute(a *mesos.Attribute) error {
	if a.GetName() == "" {
		return fmt.Errorf("%w attribute: its name is empty", ErrInvalid)
	}
	why := ""
	switch {
	case a.Type == nil:
		why = "its type is not set; set SCALAR, RANGES or TEXT"
	case a.GetType() == mesos.Value_SCALAR && a.Scalar == nil,
		a.GetType() == mesos.Value_RANGES && a.Ranges == nil,
		a.GetType() == mesos.Value_TEXT && a.Text == nil:
		why = fmt.Sprintf("its type is %v but the field of that type is not set", a.GetType())
	case a.GetType() != mesos.Value_SCALAR && a.GetType() != mesos.Value_RANGES && a.GetType() != mesos.Value_TEXT:
		why = fmt.Sprintf("type %v is not supported; use SCALAR, RANGES or TEXT", a.GetType())
	}
	if why != "" {
		return fmt.Errorf("%w attribute %q: %s", ErrInvalid, a.GetName(), why)
	}
	return nil
}

// FormatAttributes formats attributes like the flag, so that ParseAttributes returns the same ones.
func FormatAttributes(attributes []*mesos.Attribute) string {
	var b []byte
	for i, a := range attributes {
		if i > 0 {
			b = append(b, ';')
		}
		b = append(b, a.GetName()...)
		b = append(b, ':')
		switch a.GetType() {
		case mesos.Value_SCALAR:
			b = strconv.AppendFloat(b, a.GetScalar().GetValue(), 'g', -1, 64)
		case mesos.Value_RANGES:
			b = RangesFromProto(a.GetRanges()).append(b)
		case mesos.Value_SET:
			b = NewSet(a.GetSet().GetItem()...).append(b)
		default:
			b = append(b, a.GetText().GetValue()...)
		}
	}
	return string(b)
}

// EqualAttributes reports whether two lists contain the same attributes in any order. Scalars are compared with three
// decimals.
func EqualAttributes(a, b []*mesos.Attribute) bool {
	return len(a) == len(b) && slices.Equal(attributeKeys(a), attributeKeys(b))
}

func attributeKeys(attributes []*mesos.Attribute) []string {
	keys := make([]string, len(attributes))
	for i, a := range attributes {
		var k keyBuilder
		k.text(a.GetName())
		k.number(int(a.GetType()))
		switch a.GetType() {
		case mesos.Value_SCALAR:
			k.text(FromFloat(a.GetScalar().GetValue()).String())
		case mesos.Value_RANGES:
			k.text(RangesFromProto(a.GetRanges()).String())
		case mesos.Value_SET:
			k.text(NewSet(a.GetSet().GetItem()...).String())
		default:
			k.text(a.GetText().GetValue())
		}
		keys[i] = string(k)
	}
	slices.Sort(keys)
	return keys
}
