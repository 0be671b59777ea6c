reconfiguration_policy: resize
verify_executors: true
isolation: auto
private_task_files: true
named_ports: true
cgroups_limit_swap: true
cgroups_max_processes_percent: 15
container_logger: rotate
