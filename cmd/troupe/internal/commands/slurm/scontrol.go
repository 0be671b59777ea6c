package slurm

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// record is the description of an object: lines with settings such as JobId=7.
type record []string

func defineScontrol(set *pflag.FlagSet) func(invocation) error {
	oneLine := set.BoolP("oneliner", "o", false, "print one line for each job or host")
	set.BoolP("details", "d", true, "print all known fields")
	return func(call invocation) error {
		words := strings.Fields(strings.Replace(strings.Join(call.args, " "), "=", " ", 1))
		unsupported := fmt.Errorf("%q is not supported; expected requeue ID, or show with config, hostnames, job, node or partition", strings.Join(call.args, " "))
		if len(words) > 1 && words[0] == "requeue" {
			c, err := call.client()
			if err != nil {
				return err
			}
			outliveOwnJob()
			return c.ChangeEach(call.Context(), io.Discard, splitIDs(words[1:]), pb.ChangeJob_REQUEUE)
		}
		if len(words) < 2 || len(words) > 3 || words[0] != "show" {
			return unsupported
		}
		kind, name := strings.TrimSuffix(strings.ToLower(words[1]), "s"), strings.Join(words[2:], "")
		find := map[string]func(invocation, string) ([]record, error){
			"job": jobRecords, "jobid": jobRecords, "node": hostRecords, "partition": partitionRecords, "hostname": hostnameRecords, "config": configRecords,
		}[kind]
		if find == nil {
			return unsupported
		}
		records, err := find(invocation{Command: call.Command}, name)
		if err != nil {
			return err
		}
		out := bufio.NewWriter(call.OutOrStdout())
		for _, r := range records {
			out.WriteString(r.text(*oneLine))
		}
		return out.Flush()
	}
}

func (r record) text(oneLine bool) string {
	for i := range r {
		r[i] = cli.Printable(r[i])
	}
	if oneLine || len(r) == 1 {
		return strings.Join(r, " ") + "\n"
	}
	return strings.Join(r, "\n   ") + "\n\n"
}

func jobRecords(call invocation, id string) (records []record, err error) {
	rows, err := (&filter{ids: strings.Fields(id), onlyActive: id == ""}).find(call)
	if len(rows) == 0 && id != "" {
		return nil, cmp.Or(err, errInvalidID)
	} else if len(rows) == 0 {
		return []record{{"No jobs in the system"}}, err
	}
	for _, r := range rows {
		array, requeue, hosts := "", 1, r.hostsOr("(null)")
		if r.Job.GetArray() != "" {
			array = fmt.Sprintf(" ArrayJobId=%d ArrayTaskId=%s", r.Id, r.indexes())
		}
		if r.Job.GetNoRequeue() {
			requeue = 0
		}
		records = append(records, record{
			"JobId=" + r.number() + array + " JobName=" + r.name(),
			"UserId=" + r.owner() + " Account=" + cmp.Or(r.account(), "(null)"),
			"JobState=" + r.state() + " Reason=" + r.reason() + " Dependency=" + r.dependencies(),
			fmt.Sprintf("Requeue=%d Restarts=%d ExitCode=%s", requeue, max(r.item.Attempts, 1)-1, r.exitCode()),
			"RunTime=" + durationText(r.elapsed(), false) + " TimeLimit=" + r.limit(false),
			"SubmitTime=" + r.submitted(),
			"StartTime=" + timeText(r.item.Started, "Unknown") + " EndTime=" + r.end("Unknown"),
			"Partition=" + partition,
			"NodeList=" + hosts,
			"BatchHost=" + strings.Split(hosts, ",")[0],
			"NumNodes=" + r.nodes() + " NumCPUs=" + r.cpus(),
			"TRES=" + r.trackedResources(),
			"MinMemoryNode=" + memoryText(r.Job.GetMem()),
			"WorkDir=" + r.directory(),
			"StdErr=" + r.errorFile(),
			"StdOut=" + r.outputFile(),
		})
	}
	return records, err
}

func hostRecords(call invocation, list string) (records []record, err error) {
	names, listErr := expandHosts(list)
	hosts, err := call.hosts(names)
	for _, h := range hosts {
		if allows(names, h.name) {
			records = append(records, record{
				"NodeName=" + h.name,
				fmt.Sprintf("CPUAlloc=%d CPUTot=%d", h.usedCPUs(), int(h.total.cpus)),
				"Gres=" + gresText(h.total.gpus, "", "(null)"),
				"NodeAddr=" + h.name + " NodeHostName=" + h.name,
				fmt.Sprintf("RealMemory=%.0f AllocMem=%.0f", h.total.mem, h.used.mem),
				"State=" + strings.ToUpper(h.state()),
				"Partitions=" + partition,
			})
		}
	}
	if err == nil && len(records) < len(names) {
		err = fmt.Errorf("unknown node in %s; `sinfo -N` lists them", list)
	}
	return records, cmp.Or(listErr, err)
}

func partitionRecords(call invocation, name string) ([]record, error) {
	if name != "" && name != partition {
		return nil, fmt.Errorf("no partition %s; the only one is %s", name, partition)
	}
	hosts, err := call.hosts(nil)
	cpus := 0
	for _, h := range hosts {
		cpus += int(h.total.cpus)
	}
	return []record{{
		"PartitionName=" + partition,
		"Default=YES DefaultTime=NONE MaxTime=UNLIMITED",
		"Nodes=" + hostGroup(hosts).names(),
		fmt.Sprintf("State=UP TotalCPUs=%d TotalNodes=%d", cpus, len(hosts)),
		fmt.Sprint("DefMemPerCPU=", defaultMemPerCPU),
	}}, err
}

func hostnameRecords(_ invocation, list string) (records []record, err error) {
	names, err := expandHosts(cmp.Or(list, os.Getenv("SLURM_JOB_NODELIST")))
	if len(names) == 0 {
		return nil, cmp.Or(err, errors.New("expected a list of hosts, or SLURM_JOB_NODELIST"))
	}
	for _, name := range names {
		records = append(records, record{name})
	}
	return records, nil
}

// configRecords returns the settings with which Slurm would behave like the queue. They are the same on all clusters.
func configRecords(_ invocation, name string) ([]record, error) {
	if name != "" {
		return nil, fmt.Errorf("unexpected argument %q", name)
	}
	settings := map[string]any{
		"ClusterName": clusterName, "DefMemPerCPU": defaultMemPerCPU, "DependencyParameters": "kill_invalid_depend", "EnforcePartLimits": "ALL",
		"GresTypes": "gpu", "JobRequeue": 1, "KillWait": fmt.Sprint(batchjobs.DefaultGrace.Seconds(), " sec"), "MaxArraySize": 10_000_000,
		"MpiDefault": "none", "PreemptMode": "REQUEUE", "SelectType": "select/cons_tres", "SelectTypeParameters": "CR_CPU_MEMORY",
		"SLURM_VERSION": slurmVersion,
	}
	records := []record{{"Configuration data as of " + time.Now().Format(timeLayout)}}
	for _, name := range slices.SortedFunc(maps.Keys(settings), func(a, b string) int { return cmp.Compare(strings.ToLower(a), strings.ToLower(b)) }) {
		records = append(records, record{fmt.Sprintf("%-23s = %v", name, settings[name])})
	}
	return records, nil
}
