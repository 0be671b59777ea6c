package configfile

import (
	"slices"
	"strings"
)

// Until version 0.4.0, all layers were embedded in the operator's file. The access layer was between two comments, and each line of the
// shared layer ended with a comment.
const (
	accessBegin = "# Access from other hosts, set by `troupe invite` or `troupe join`."
	accessEnd   = "# End of the access from other hosts."
	SharedMark  = " # also for hosts that `troupe host add` adds later"
)

// embeddedLayers contains the text of each layer, with empty lines instead of those of other layers. trimmed is own without them.
type embeddedLayers struct{ own, shared, access, trimmed string }

// splitEmbedded separates the layers in an operator's file. Lines that the operator has added between the comments remain the operator's.
func splitEmbedded(content string) embeddedLayers {
	lines := slices.Collect(strings.Lines(content))
	empty := func() []string { return slices.Repeat([]string{"\n"}, len(lines)) }
	own, shared, access := empty(), empty(), empty()
	var trimmed strings.Builder
	inBlock, inAccessValue := false, false
	for i, line := range lines {
		bare := strings.TrimSpace(line)
		flag, _, _ := strings.Cut(line, ":")
		isContinuation := strings.HasPrefix(line, " ") || strings.HasPrefix(line, "- ")
		inAccessValue = inBlock && (slices.Contains(AccessFlags, flag) || inAccessValue && isContinuation)
		switch {
		case bare == accessBegin: // 0.4.0 appended a second block if the first one had CRLF. The last one is current.
			inBlock, access = true, empty()
		case bare == accessEnd:
			inBlock = false
		case inAccessValue:
			access[i] = line
		case strings.HasSuffix(bare, SharedMark) && bare[0] != '#':
			shared[i] = strings.TrimSuffix(bare, SharedMark) + "\n"
		default:
			own[i] = line
			trimmed.WriteString(line)
		}
	}
	return embeddedLayers{strings.Join(own, ""), strings.Join(shared, ""), strings.Join(access, ""), trimmed.String()}
}
