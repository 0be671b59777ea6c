package job

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/user"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/schedule"
	"github.com/troupe-project/troupe/messages/text"
)

// crontab contains the options for parsing a crontab.
type crontab struct {
	// users: each line contains the name of a user, as in /etc/crontab and /etc/cron.d.
	users bool
	zone  string
}

// variable is an environment variable in a crontab.
type variable struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// definition is a job in the format of Chronos' API.
type definition struct {
	Name                 string     `json:"name"`
	Command              string     `json:"command"`
	Retries              int        `json:"retries"` // 0, as with cron
	Shell                bool       `json:"shell"`
	Arguments            []string   `json:"arguments,omitempty"`
	Schedule             string     `json:"schedule"`
	ScheduleTimeZone     string     `json:"scheduleTimeZone,omitempty"`
	Owner                string     `json:"owner,omitempty"`
	RunAsUser            string     `json:"runAsUser,omitempty"`
	EnvironmentVariables []variable `json:"environmentVariables,omitempty"`
	Description          string     `json:"description,omitempty"`
}

var (
	assignment = pattern.Of(`^\s*(?:"([^"]+)"|'([^']+)'|([A-Za-z_]\w*))\s*=\s*(.*?)\s*$`)
	cronFields = pattern.Of(`^\s*(@\w+|\S+\s+\S+\s+\S+\s+\S+\s+\S+)\s+(.*?)\s*$`)
	userColumn = pattern.Of(`^(\S+)\s+(.*)$`)
	notInNames = pattern.Of(`[^\w.-]+`)
)

// lineEnds converts all types of line ends. cron may read several visible lines as one.
var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// read converts each line to a job. The error lists all invalid lines.
func (c crontab) read(from io.Reader) ([]definition, error) {
	var (
		jobs        []definition
		wrong       []error
		environment []variable
		owner       string
		shell       = "/bin/sh"
	)
	content, err := io.ReadAll(from)
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(lineEnds.Replace(string(content)), "\n") {
		if text := strings.TrimSpace(line); text == "" || strings.HasPrefix(text, "#") {
			continue
		}
		if parts := assignment().FindStringSubmatch(line); parts != nil {
			name, value := parts[1]+parts[2]+parts[3], unquoted(parts[4])
			switch name {
			case "MAILTO":
				owner = value
			case "SHELL":
				shell = value
			case "CRON_TZ": // TZ only affects the command.
				c.zone = value
			default:
				environment = append(environment[:len(environment):len(environment)], variable{name, value})
			}
			continue
		}
		job, err := c.job(line)
		if err != nil {
			wrong = append(wrong, fmt.Errorf("line %d: %w", i+1, err))
			continue
		}
		if path.Base(shell) != "sh" {
			job.Shell, job.Command, job.Arguments = false, shell, []string{"-c", job.Command}
		}
		job.Owner, job.EnvironmentVariables = owner, environment
		jobs = append(jobs, job)
	}
	makeNamesUnique(jobs)
	return jobs, errors.Join(wrong...)
}

// job converts a line that is not a variable.
func (c crontab) job(line string) (definition, error) {
	parts := cronFields().FindStringSubmatch(line)
	if parts == nil {
		return definition{}, fmt.Errorf("expected five time fields and a command, not %q", line)
	}
	when, command := strings.Join(strings.Fields(parts[1]), " "), parts[2]
	if when == "@reboot" {
		return definition{}, errors.New("@reboot is not supported: a job does not belong to a host. Use an app on Marathon for a command that always runs")
	}
	if _, err := schedule.Parse(when, c.zone, time.Unix(1, 0)); err != nil {
		return definition{}, err
	}
	job := definition{Shell: true, Schedule: when, ScheduleTimeZone: c.zone, Description: strings.TrimSpace(line)}
	if c.users {
		columns := userColumn().FindStringSubmatch(command)
		if columns == nil {
			return definition{}, fmt.Errorf("expected a user and a command, not %q", command)
		}
		job.RunAsUser, command = columns[1], columns[2]
	}
	job.Name = nameOf(command)
	job.Command = withInput(command)
	return job, nil
}

// withInput handles percent signs like cron: the first one ends the command, and the rest is its input, with a line for
// each part.
func withInput(command string) string {
	var parts []string
	var part strings.Builder
	for i := 0; i < len(command); i++ {
		switch {
		case command[i] == '\\' && i+1 < len(command) && command[i+1] == '%':
			i++
			part.WriteByte('%')
		case command[i] == '%':
			parts = append(parts, part.String())
			part.Reset()
		default:
			part.WriteByte(command[i])
		}
	}
	if parts = append(parts, part.String()); len(parts) == 1 {
		return parts[0]
	}
	input := strings.ReplaceAll(strings.Join(parts[1:], "\n"), "'", `'\''`)
	return "printf '%s\\n' '" + input + "' | { " + strings.TrimSpace(parts[0]) + "; }"
}

// makeNamesUnique makes duplicate names unique. The added text doesn't depend on the order of the lines.
func makeNamesUnique(jobs []definition) {
	count := map[string]int{}
	for _, job := range jobs {
		count[job.Name]++
	}
	taken := map[string]int{}
	for i, job := range jobs {
		if count[job.Name] > 1 {
			jobs[i].Name += fmt.Sprintf("-%x", sha256.Sum256([]byte(job.Description)))[:7]
		}
		if taken[jobs[i].Name]++; taken[jobs[i].Name] > 1 {
			jobs[i].Name += fmt.Sprintf("-%d", taken[jobs[i].Name]) // an identical line
		}
	}
}

func unquoted(text string) string {
	if n := len(text); n > 1 && (text[0] == '"' || text[0] == '\'') && text[n-1] == text[0] {
		return text[1 : n-1]
	}
	return text
}

func newImportCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "import CRONTAB",
		Short: "Create jobs from the lines of a crontab",
		Long: `Create a job for each line of a crontab file (-: standard input). If any line is invalid, no job is created.

Each job is named after the program that it runs. After a change, the same crontab can be imported again: existing jobs with the same names
are replaced, and others are kept.`,
		Example: `  crontab -l | troupe job import -
  troupe job import --system /etc/crontab
  troupe job import --print backups.cron`,
		Args: cli.Arguments(1, 1, "a crontab file, or - for standard input"),
	}
	set := flags.On(command.Flags())
	way := jobs.Client{Flags: jobs.ChronosService.Define(set)}
	system := set.Bool("system", false, "expect a user name in each line, as in /etc/crontab and /etc/cron.d")
	zone := set.Text("zone", "", "time zone for crontabs that specify none (default: that of this host)")
	show := set.Bool("print", false, "print the jobs in JSON, one per line, without importing them")
	command.RunE = func(command *cobra.Command, args []string) error {
		content, err := cli.ReadInput(args[0], command.InOrStdin())
		if err != nil {
			return err
		}
		if *zone == "" {
			*zone = hostZone()
		}
		found, err := crontab{users: *system, zone: *zone}.read(text.NewReader(bytes.NewReader(content)))
		if err != nil {
			return fmt.Errorf("nothing was imported, because lines of %s are invalid:\n%w", args[0], err)
		}
		if len(found) == 0 {
			return errors.New("no jobs in " + args[0])
		}
		if !*system && namesUsers(args[0], found) {
			fmt.Fprintf(command.ErrOrStderr(), "warning: each line of %s seems to name a user, which is taken for the command; add --system\n", args[0])
		}
		for _, job := range found {
			if *show {
				written, err := text.JSON(job)
				if err != nil {
					return err
				}
				fmt.Fprintf(target.Verbatim(command.OutOrStdout()), "%s\n", written)
				continue
			}
			if _, err := way.Send(command.Context(), "POST", "iso8601", job); err != nil {
				return fmt.Errorf("job %s: %w", job.Name, cli.ForScripts(err))
			}
			fmt.Fprintf(command.OutOrStdout(), "%s: %s\n", job.Name, cli.Printable(job.Description))
		}
		return nil
	}
	return command
}

// namesUsers reports whether a crontab looks like a system crontab: because of its path, or because its commands begin
// with user names that are not programs.
func namesUsers(path string, jobs []definition) bool {
	if path, err := filepath.Abs(path); err == nil && (path == "/etc/crontab" || filepath.Dir(path) == "/etc/cron.d") {
		return true
	}
	return slices.ContainsFunc(jobs, func(job definition) bool {
		words := strings.Fields(job.Command)
		if len(words) < 2 {
			return false
		}
		_, noUser := user.Lookup(words[0])
		_, noProgram := exec.LookPath(words[0])
		return noUser == nil && noProgram != nil
	})
}

// hostZone returns the time zone that cron uses on this host; empty for UTC or if it is unknown.
func hostZone() string {
	if zone, given := os.LookupEnv("TZ"); given {
		return strings.TrimPrefix(zone, ":")
	}
	if target, err := filepath.EvalSymlinks("/etc/localtime"); err == nil {
		if _, zone, found := strings.Cut(target, "/zoneinfo/"); found {
			return zone
		}
	}
	zone, _ := os.ReadFile("/etc/timezone")
	return strings.TrimSpace(string(zone))
}
