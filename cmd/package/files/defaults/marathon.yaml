# Defaults of troupe-marathon. To change them, set the same flags in /etc/troupe/marathon.yaml.
http_address: 127.0.0.1
# With the timeouts in master.yaml, instances are replaced 36 to 40 seconds after their host was lost.
min_unreachable_time: 22secs
