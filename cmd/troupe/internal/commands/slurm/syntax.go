package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/pflag"
)

// scanDirectives returns the options in the #SBATCH lines that precede the first command of a script.
func scanDirectives(script string) (all []setting) {
	options, number := optionsOf("sbatch"), 0
	for line := range strings.Lines(script) {
		if trimmed := strings.TrimSpace(line); trimmed != "" && trimmed[0] != '#' {
			break
		}
		number++
		directive, isDirective := strings.CutPrefix(line, "#SBATCH")
		if strings.HasPrefix(line, "#SLURM ") { // Slurm still accepts this older form.
			directive, isDirective = line[len("#SLURM"):], true
		}
		if !isDirective {
			continue
		}
		place := fmt.Sprintf("line %d of the script", number)
		words, err := splitWords(strings.TrimSuffix(directive, "\n"))
		settings, rest := scan(options, words, fromScript, place)
		if len(rest) > 0 && (len(settings) == 0 || settings[len(settings)-1].err == nil) { // After an unknown option, the word can be its value.
			err = fmt.Errorf("expected an option instead of %q", rest[0])
		}
		if all = append(all, settings...); err != nil {
			all = append(all, setting{place: place, err: err})
		}
	}
	return all
}

// scanVariables returns the options of sbatch, srun or salloc in variables such as SBATCH_ACCOUNT. Slurm reads only some names.
func scanVariables(command string) (all []setting) {
	pairs, options := strings.Fields(optionVariables[command]), optionsOf(command)
	if command != "srun" {
		irregular := map[string]string{"TIMELIMIT": "time", "ARRAY_INX": "array", "MEM_PER_NODE": "mem"}
		for name := range strings.FieldsSeq(`ACCOUNT ARRAY_INX CLUSTERS CONSTRAINT CONTAINER CPUS_PER_GPU DISTRIBUTION ERROR EXCLUSIVE EXPORT GPU_BIND GPUS
			GPUS_PER_NODE GPUS_PER_TASK GRES INPUT JOB_NAME MEM_PER_CPU MEM_PER_GPU MEM_PER_NODE NO_REQUEUE OPEN_MODE OUTPUT PARTITION QOS REQUEUE
			RESERVATION SIGNAL TIMELIMIT WAIT WCKEY`) {
			pairs = append(pairs, strings.ToUpper(command)+"_"+name+"="+cmp.Or(irregular[name], strings.ToLower(strings.ReplaceAll(name, "_", "-"))))
		}
	}
	for _, pair := range pairs {
		variable, name, _ := strings.Cut(pair, "=")
		at := slices.IndexFunc(options, func(o option) bool { return o.name == name })
		if value := os.Getenv(variable); value != "" && at >= 0 {
			all = append(all, setting{option: options[at], value: value, source: fromVariable, place: "variable " + variable})
		}
	}
	return all
}

// optionVariables contains the variables that stand for options of the commands other than sbatch and salloc, as NAME=OPTION.
var optionVariables = map[string]string{
	"srun": `SRUN_CPUS_PER_TASK=cpus-per-task SLURM_KILL_BAD_EXIT=kill-on-bad-exit SLURM_LABELIO=label SLURM_UNBUFFEREDIO=unbuffered
		SLURM_WORKING_DIR=chdir SLURM_REMOTE_CWD=chdir SLURM_STDINMODE=input SLURM_STDOUTMODE=output SLURM_STDERRMODE=error`,
	"scancel": `SCANCEL_ACCOUNT=account SCANCEL_BATCH=batch SCANCEL_FULL=full SCANCEL_INTERACTIVE=interactive SCANCEL_NAME=name
		SCANCEL_PARTITION=partition SCANCEL_QOS=qos SCANCEL_STATE=state SCANCEL_USER=user SCANCEL_WCKEY=wckey`,
	"squeue": `SQUEUE_ACCOUNT=account SQUEUE_ARRAY=array SQUEUE_NAMES=name SQUEUE_PARTITION=partition SQUEUE_SORT=sort SQUEUE_STATES=states
		SQUEUE_USERS=user`,
}

// applyOptionVariables sets the options that the command line lacks from optionVariables.
func applyOptionVariables(set *pflag.FlagSet) error {
	for pair := range strings.FieldsSeq(optionVariables[set.Name()]) {
		name, option, _ := strings.Cut(pair, "=")
		if value := os.Getenv(name); value != "" && !set.Changed(option) {
			if err := parse(set, []string{"--" + option + "=" + value}); err != nil {
				return fmt.Errorf("variable %s: %w", name, err)
			}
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

func parseCount(value string) (uint16, error) {
	n, err := strconv.ParseUint(value, 10, 16)
	if err != nil || n == 0 {
		return 0, errors.New("expected a number from 1 to 65535")
	}
	return uint16(n), nil
}

// parseNodes returns a number, or the minimum of a range.
func parseNodes(value string) (uint16, error) {
	first, last, _ := strings.Cut(value, "-")
	least, err := parseCount(first)
	if most, _ := parseCount(cmp.Or(last, first)); err == nil && most < least {
		err = errors.New("expected a number, or a range such as 2-4")
	}
	return least, err
}

// maxHosts limits the expansion of a list.
const maxHosts = 100_000

// expandHosts returns the names in a list such as a,b[01-03,7].
func expandHosts(list string) (names []string, err error) {
	invalid := fmt.Errorf("invalid list of hosts %q; expected up to %d names, as in a,b[1-3]", list, maxHosts)
	for _, entry := range regexp.MustCompile(`(\[[^]]*]|[^,\s])+`).FindAllString(list, -1) {
		prefix, rest, opens := strings.Cut(entry, "[")
		spans, suffix, closes := strings.Cut(rest, "]")
		if opens != closes || strings.ContainsAny(prefix+suffix, "[]") {
			return nil, invalid
		} else if !opens {
			names = append(names, entry)
			continue
		}
		for span := range strings.SplitSeq(spans, ",") {
			low, high, _ := strings.Cut(span, "-")
			first, firstErr := strconv.ParseUint(low, 10, 31)
			last, lastErr := strconv.ParseUint(cmp.Or(high, low), 10, 31)
			if firstErr != nil || lastErr != nil || last < first || len(names)+int(last-first) >= maxHosts {
				return nil, invalid
			}
			for n := first; n <= last; n++ {
				names = append(names, fmt.Sprintf("%s%0*d%s", prefix, len(low), n, suffix))
			}
		}
	}
	return names, nil
}

// readHosts is like expandHosts. As in Slurm, a value with a slash names a file with the list.
func readHosts(value string) ([]string, error) {
	if strings.Contains(value, "/") {
		return readHostFile(value)
	}
	return expandHosts(value)
}

func readHostFile(name string) ([]string, error) {
	content, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return expandHosts(regexp.MustCompile(`#.*`).ReplaceAllString(string(content), ""))
}

func divideUp(a, b int) int { return (a + b - 1) / b }

// distribute returns the number of tasks on each node. The first nodes get the remainder.
func distribute(tasks, nodes int) (counts []int) {
	for node := range nodes {
		counts = append(counts, (tasks+nodes-1-node)/nodes)
	}
	return counts
}

// parseMoment returns seconds since 1970.
func parseMoment(value string) (float64, error) {
	now := time.Now()
	if match := regexp.MustCompile(`^now(?:([-+]\d+)(second|minute|hour|day|week)?s?)?$`).FindStringSubmatch(value); match != nil {
		count, _ := strconv.ParseFloat(match[1], 64)
		return float64(now.Unix()) + count*cmp.Or(map[string]float64{"minute": 60, "hour": 3600, "day": 86400, "week": 7 * 86400}[match[2]], 1), nil
	}
	if value == "today" || value == "midnight" {
		value = "00:00"
	}
	if !strings.Contains(value, "-") {
		value = now.Format(time.DateOnly) + "T" + value
	}
	moment, err := time.ParseInLocation(timeLayout[:min(max(len(value), len(time.DateOnly)), len(timeLayout))], value, time.Local)
	if err != nil {
		return 0, errors.New("expected today, now, now-2days, HH:MM[:SS] or YYYY-MM-DD[THH:MM[:SS]]")
	}
	return float64(moment.Unix()), nil
}
