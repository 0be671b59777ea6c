# The defaults of the original program, with which the tests compare their results. The tests of cmd/package have Troupe's.
verify_executors: false
isolation: posix/cpu,posix/mem
private_task_files: false
named_ports: false
cgroups_limit_swap: false
cgroups_max_processes_percent: 0
container_logger: sandbox
