# Defaults of troupe-agent. To change them, set the same flags in /etc/troupe/agent.yaml.
ip: 127.0.0.1
master: 127.0.0.1:5050
work_dir: /var/lib/mesos
log_dir: /var/log/mesos
credential: /etc/troupe/credential
http_credentials: /etc/troupe/credential
readonly_credentials: /etc/troupe/reader
authenticate_http_readwrite: true
stay_gone: true
balancer_dir: /var/lib/troupe-lb
task_log_links: /var/log/troupe/tasks
