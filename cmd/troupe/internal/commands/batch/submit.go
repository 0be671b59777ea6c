package batch

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/units"
)

func newSubmitCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "submit -- COMMAND [ARGUMENT]...",
		Short: "Add a job to the queue, and print its ID",
		Long: `Add a job to the queue, and print its ID. Without --image, it runs on the hosts' file system: as your user, in this directory, and
with your environment. This requires a grant with --user, or the level admin for /.

Each task has the variables TROUPE_BATCH_JOB, TROUPE_BATCH_INDEX, TROUPE_BATCH_ATTEMPT, RANK, WORLD_SIZE, MASTER_ADDR and PEERS.`,
		Example: `  troupe batch submit --array=0-499%20 --cpus=1 --mem=2GB --time=1h --retries=2 -- ./process
  troupe batch submit --tasks=4 --image=train:3 --upload=. --env_secret=TOKEN=lab/token -- python train.py`,
	}
	set := flags.On(command.Flags())
	set.SetInterspersed(false)
	f := defineSubmitFlags(set)
	upload := set.String("upload", "", "folder to add to the --image; each task starts in a copy of it")
	waits := set.Bool("wait", false, "wait for the end of the job, and fail unless it succeeds")
	withClient(command, set, func(c batchjobs.Client, args []string) error {
		job, err := f.complete(args, command.InOrStdin())
		if err != nil {
			return cli.UsageError{Err: err}
		}
		if *upload != "" {
			folder := imageapi.Folder{Path: *upload, Log: command.ErrOrStderr()}
			folder.Credential, _ = os.Stat(strings.TrimPrefix(command.Flag("credential").Value.String(), "file://")) // There may be none.
			if err := uploadFolder(command.Context(), c, job, folder); err != nil {
				return fmt.Errorf("flag --upload: %w", err)
			}
		}
		unpinned := pinImage(command.Context(), c, job) // Agents may have the image although its registry can't be asked.
		status, err := c.Submit(command.Context(), job)
		if err != nil {
			return err
		}
		if unpinned != nil && (job.Array != "" || job.Tasks > 1) {
			fmt.Fprintf(command.ErrOrStderr(), "warning: tasks can get different versions of %s, because its digest is unknown: %s\n",
				cli.Printable(job.Image), cli.Printable(unpinned.Error()))
		}
		if _, err := fmt.Fprintln(command.OutOrStdout(), status.Id); err != nil || !*waits {
			return err
		}
		return awaitSuccess(command.Context(), c, status.Id)
	})
	return command
}

type submitFlags struct {
	job       *pb.Job
	script    string
	env       map[string]string
	secretEnv []string
}

func defineSubmitFlags(set *flags.Set) *submitFlags {
	job := &pb.Job{Cpus: 1, Mem: 512, Tasks: 1, GraceSeconds: uint32(batchjobs.DefaultGrace.Seconds()), Env: map[string]string{},
		SecretEnv: map[string]string{}}
	f := &submitFlags{job: job}
	set.StringVar(&job.Name, "name", "", "name in lists (default: that of the program)")
	set.StringVar(&job.Group, "group", "", "group of the job, such as /lab (default: your only group)")
	set.StringVar(&f.script, "script", "", "file that is stored with the job, and runs with the arguments; - is standard input")
	set.StringVar(&job.Image, "image", "", "image to run in (default: the hosts' file system)")
	set.StringVar(&job.Directory, "directory", "", "working directory (default: the current one, or that of the image)")
	set.StringVar(&job.Output, "output_file", "", "file for the output of a job without an image, such as out-%j.log (default: the sandbox)")
	f.env = set.Variables("env", "environment variable")
	set.StringArrayVar(&f.secretEnv, "env_secret", nil, "variable with a secret as NAME=SECRET; can be repeated")
	set.StringVar(&job.Array, "array", "", "run once for each index, such as 0-499, or 0-499%20 for 20 at a time")
	set.Uint32Var(&job.Tasks, "tasks", "number of tasks that start and end together")
	set.BoolVar(&job.Spread, "spread", "run each of these tasks on another host")
	set.Float64Var(&job.Cpus, "cpus", "CPUs of each task")
	set.Uint32Var(&job.Gpus, "gpus", "GPUs of each task")
	set.Uint32Var(&job.Retries, "retries", "number of further attempts of an item that fails")
	set.MegabytesVar(&job.Mem, "mem", "memory of each task")
	set.DurationFunc("time", "", "time limit of each attempt, such as 1h (default: none)", flags.Into(&job.TimeSeconds, parseSeconds))
	set.DurationFunc("grace", units.FormatDuration(batchjobs.DefaultGrace), "time between SIGTERM and SIGKILL", flags.Into(&job.GraceSeconds, parseSeconds))
	set.TextFunc("warn", "", "signal that the command receives before its time limit, such as USR1@5mins", func(value string) (err error) {
		name, before, found := strings.Cut(value, "@")
		if !found && value != "" {
			return errors.New("expected a signal and a time, as in USR1@5mins")
		}
		job.WarningSignal = strings.TrimPrefix(name, "SIG")
		job.WarningSeconds, err = parseSeconds(before)
		return err
	})
	set.TextFunc("after", "", "comma-separated IDs of jobs that must succeed first", func(value string) error {
		return batchjobs.AddDependencies(job, pb.Dependency_SUCCESS, strings.Split(value, ","))
	})
	return f
}

// complete returns the job with its command.
func (f *submitFlags) complete(args []string, input io.Reader) (*pb.Job, error) {
	job := f.job
	if job.Command = args; f.script != "" {
		content, err := cli.ReadInput(f.script, input)
		if err != nil || len(content) == 0 {
			return nil, fmt.Errorf("flag --script: %w", cmp.Or(err, errors.New("the file is empty")))
		}
		job.Script, job.Name = string(content), cmp.Or(job.Name, filepath.Base(f.script))
	} else if len(args) == 0 {
		return nil, errors.New("expected a command after --, or --script")
	}
	if job.Mem = math.Ceil(job.Mem); job.Cpus == 0 || job.Mem == 0 || job.Tasks == 0 {
		return nil, errors.New("flags --cpus, --mem and --tasks: expected more than 0")
	}
	if job.Image == "" {
		if err := batchjobs.AsCaller(job); err != nil {
			return nil, err
		}
		batchjobs.PackFunctions(job.Env)
	}
	maps.Copy(job.Env, f.env)
	for _, assignment := range f.secretEnv {
		name, secret, found := strings.Cut(assignment, "=")
		if !found {
			return nil, fmt.Errorf("flag --env_secret=%s: expected a name, = and a value", assignment)
		}
		job.SecretEnv[name] = secret
	}
	return job, nil
}

func parseSeconds(value string) (uint32, error) {
	d, err := flags.ParseDuration(cmp.Or(value, "0"))
	if err == nil && d.Seconds() > math.MaxInt32 {
		err = errors.New("expected 0 seconds to 68 years")
	}
	return uint32(math.Ceil(d.Seconds())), err
}
