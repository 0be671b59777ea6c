package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/batchjobs"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// parseDirectives applies the #SBATCH lines that precede the first command of a script.
func parseDirectives(set *pflag.FlagSet, script string) error {
	for n, line := range strings.Split(script, "\n") {
		if trimmed := strings.TrimSpace(line); trimmed != "" && trimmed[0] != '#' {
			break
		}
		options, isDirective := strings.CutPrefix(line, "#SBATCH")
		if !isDirective {
			continue
		}
		words, err := splitWords(options)
		if err = cmp.Or(err, parse(set, words)); err == nil && len(words) > 0 && set.NArg() > 0 {
			err = fmt.Errorf("expected an option instead of %q", set.Arg(0))
		}
		if err != nil {
			return fmt.Errorf("line %d of the script: %w", n+1, err)
		}
	}
	return nil
}

// splitWords splits a directive at spaces outside of quotation marks. A comment ends it.
func splitWords(line string) (words []string, err error) {
	var quote rune
	inWord, escaped := false, false
	for _, c := range line {
		if isPlain := quote == 0 && !escaped; isPlain && c == '#' {
			break
		} else if isPlain && unicode.IsSpace(c) {
			inWord = false
			continue
		}
		if !inWord {
			words, inWord = append(words, ""), true
		}
		switch {
		case !escaped && c == '\\':
			escaped = true
		case !escaped && c == quote:
			quote = 0
		case !escaped && quote == 0 && (c == '"' || c == '\''):
			quote = c
		default:
			words[len(words)-1] += string(c)
			escaped = false
		}
	}
	if quote != 0 {
		return nil, errors.New("a closing quotation mark is missing")
	}
	return words, nil
}

// parseTime returns the seconds of a time limit, rounded up to minutes as in Slurm.
func parseTime(value string) (uint32, error) {
	if strings.EqualFold(value, "UNLIMITED") || strings.EqualFold(value, "INFINITE") {
		return 0, nil
	}
	parts, factors := strings.Split(value, ":"), []uint64{60, 1}
	if days, hours, hasDays := strings.Cut(parts[0], "-"); hasDays {
		parts, factors = append([]string{days, hours}, parts[1:]...), []uint64{86400, 3600, 60, 1}
	} else if len(parts) == 3 {
		factors = []uint64{3600, 60, 1}
	}
	var seconds uint64
	for i, part := range parts {
		n, err := strconv.ParseUint(part, 10, 32)
		if err != nil || i == len(factors) || seconds+n*factors[i] > math.MaxInt32 {
			return 0, errors.New("expected minutes, minutes:seconds, hours:minutes:seconds or days-hours[:minutes[:seconds]]")
		}
		seconds += n * factors[i]
	}
	return uint32(divideUp(int(seconds), 60) * 60), nil
}

func parseGres(value string) (uint32, error) {
	kind, count, _ := strings.Cut(value, ":")
	n, err := strconv.ParseUint(cmp.Or(count, "1"), 10, 16)
	if kind != "gpu" || err != nil {
		return 0, errors.New("only gpu:N is supported")
	}
	return uint32(n), nil
}

func addDependencies(job *pb.Job, list string) error {
	conditions := map[string]pb.Dependency_Condition{"afterok": pb.Dependency_SUCCESS, "afternotok": pb.Dependency_FAILURE, "afterany": pb.Dependency_END}
	for _, dependency := range cli.SplitList(list) {
		kind, ids, _ := strings.Cut(dependency, ":")
		condition, known := conditions[kind]
		if !known {
			return fmt.Errorf("--dependency=%s is not supported; expected afterok:ID, afternotok:ID or afterany:ID", dependency)
		}
		if err := batchjobs.AddDependencies(job, condition, strings.Split(ids, ":")); err != nil {
			return fmt.Errorf("--dependency: %w", err)
		}
	}
	return nil
}

func divideUp(a, b int) int { return (a + b - 1) / b }

// distribute returns the number of tasks on each node. The first nodes get the remainder.
func distribute(tasks, nodes int) (counts []int) {
	for node := range nodes {
		counts = append(counts, (tasks+nodes-1-node)/nodes)
	}
	return counts
}

// countsText formats numbers as in 2,1(x2).
func countsText(counts []int) string {
	var parts []string
	for len(counts) > 0 {
		part, equal := strconv.Itoa(counts[0]), 1
		for equal < len(counts) && counts[equal] == counts[0] {
			equal++
		}
		if equal > 1 {
			part += fmt.Sprintf("(x%d)", equal)
		}
		parts, counts = append(parts, part), counts[equal:]
	}
	return strings.Join(parts, ",")
}

// durationText formats a duration as [days-]hours:minutes:seconds. The short form omits leading zeros.
func durationText(d time.Duration, short bool) string {
	s := int(d.Seconds())
	full := fmt.Sprintf("%02d:%02d:%02d", s/3600%24, s/60%60, s%60)
	if s >= 86400 {
		return fmt.Sprint(s/86400, "-", full)
	}
	if short {
		return strings.TrimPrefix(strings.TrimPrefix(full, "00:"), "0")
	}
	return full
}

const timeLayout = "2006-01-02T15:04:05"

func timeText(seconds float64) string {
	if seconds == 0 {
		return "Unknown"
	}
	return time.Unix(int64(seconds), 0).Format(timeLayout)
}

// parseMoment returns seconds since 1970.
func parseMoment(value string) (float64, error) {
	if value == "now" {
		return float64(time.Now().Unix() + 1), nil
	}
	moment, err := time.ParseInLocation(timeLayout[:min(max(len(value), len(time.DateOnly)), len(timeLayout))], value, time.Local)
	if err != nil {
		return 0, errors.New("expected now or YYYY-MM-DD[THH:MM[:SS]]")
	}
	return float64(moment.Unix()), nil
}

// formatLine replaces the fields of a format for squeue or sinfo, such as %i, %10i or, aligned to the right, %.10i.
func formatLine(format string, valueOf func(letter byte) (value string, known bool)) (string, error) {
	var line strings.Builder
	for {
		before, spec, found := strings.Cut(format, "%")
		if line.WriteString(before); !found {
			return line.String(), nil
		}
		spec, right := strings.CutPrefix(spec, ".")
		format = strings.TrimLeft(spec, "0123456789")
		width, _ := strconv.ParseUint(spec[:len(spec)-len(format)], 10, 12)
		value, known := valueOf((format + " ")[0])
		if !known {
			return "", fmt.Errorf("the field %%%.1s is not supported", format)
		}
		line.WriteString(pad(cli.Printable(value), int(width), right))
		format = format[1:]
	}
}

// pad gives a value a width, unless that is 0.
func pad(value string, width int, right bool) string {
	switch {
	case width == 0:
		return value
	case right:
		return fmt.Sprintf("%*.*s", width, width, value)
	}
	return fmt.Sprintf("%-*.*s", width, width, value)
}
