# Defaults of troupe-master. To change them, set the same flags in /etc/troupe/master.yaml.
ip: 127.0.0.1
work_dir: /var/lib/mesos
log_dir: /var/log/mesos
credentials: /etc/troupe/credential
readonly_credentials: /etc/troupe/reader
authenticate_agents: true
authenticate_frameworks: true
authenticate_http_frameworks: true
authenticate_http_readwrite: true
service_principals: troupe
admins: troupe
secrets_authority: /etc/troupe/ssl
# An agent is unreachable after about 15 seconds, unless most agents are missing. See also marathon.yaml.
agent_ping_timeout: 2secs
max_agent_ping_timeouts: 7
agent_reregister_timeout: 14secs
agent_outage_timeout: 10mins
