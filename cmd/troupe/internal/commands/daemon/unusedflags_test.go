package daemon

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// The settings of DC/OS work, or are reported as having no effect.
func TestFlagsOfDCOS(t *testing.T) {
	for daemon, settings := range map[string]string{
		"master": `fair_sharing_excluded_resource_names=gpus filter_gpu_resources=true framework_sorter=random hostname_lookup=false max_slave_ping_timeouts=20
			min_allocatable_resources=cpus:0.01;mem:32;ports:1 memory_profiling=true* modules_dir=testdata/modules offer_timeout=2mins quorum=1
			registry_store_timeout=60secs registry_fetch_timeout=60secs registry_strict=false role_sorter=random slave_removal_rate_limit=100/1mins
			work_dir=/var/lib/dcos zk=zk://zk-1.zk:2181/mesos max_completed_frameworks=50`,
		"agent": `cgroups_enable_cfs=true cgroups_limit_swap=false containerizers=mesos,docker container_logger=com_mesosphere_mesos_JournaldLogger
			default_container_dns={"docker":[{"network_mode":"USER","dns":{"nameservers":["198.51.100.1"]}}]} disallow_sharing_agent_pid_namespace=true
			docker_remove_delay=1hrs docker_stop_timeout=20secs docker_volume_checkpoint_dir=/var/lib/mesos/isolators/docker/volume*
			executor_registration_timeout=10mins executor_reregistration_timeout=10secs gc_delay=2days gc_non_executor_container_sandboxes=true
			hostname_lookup=false image_providers=docker launcher_dir=/opt/mesosphere/active/mesos/libexec/mesos*
			isolation=cgroups/cpu,cgroups/mem,disk/du,network/cni,filesystem/linux,docker/runtime,docker/volume,volume/sandbox_path,volume/secret,posix/rlimits,namespaces/pid,linux/capabilities,com_mesosphere_dcos_MetricsIsolatorModule
			master=zk://zk-1.zk:2181/mesos memory_profiling=true* modules_dir=testdata/modules network_cni_root_dir_persist=true
			network_cni_config_dir=/opt/mesosphere/etc/dcos/network/cni network_cni_plugins_dir=/opt/mesosphere/active/cni/ reconfiguration_policy=additive
			recovery_timeout=24hrs docker_volume_chown=false disallow_sharing_agent_ipc_namespace=false default_container_shm_size=64MB
			http_command_executor=true* http_executor_domain_sockets=true* domain_socket_location=systemd:dcos-mesos-slave* slave_subsystems=cpu,memory*
			work_dir=/var/lib/mesos/slave ip6_discovery_command=/opt/mesosphere/bin/detect_ip6*`,
	} {
		set, unused := flags.On(pflag.NewFlagSet(daemon, pflag.ContinueOnError)), unusedByMaster
		if daemon == "master" {
			newMasterFlags(set)
		} else {
			newAgentFlags(set)
			unused = unusedByAgent
		}
		ignored := 0
		for setting := range strings.FieldsSeq(settings) {
			name, value, _ := strings.Cut(setting, "=")
			value, without := strings.CutSuffix(value, "*")
			if err := set.SetFrom("environment", set.Lookup(name).Name, value); err != nil {
				t.Fatal(err)
			}
			if reason := unused.Ignored(set)[set.Lookup(name).Name]; (reason != "") != without {
				t.Errorf("%s: flag --%s is reported with %q", daemon, name, reason)
			}
			if without {
				ignored++
			}
		}
		if err := set.Refused(); err != nil {
			t.Errorf("%s: %v", daemon, err)
		}
		if got := unused.Ignored(set); len(got) != ignored {
			t.Errorf("%s: flags without effect: %v", daemon, got)
		}
	}
}
