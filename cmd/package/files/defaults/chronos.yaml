# Defaults of troupe-chronos. To change them, set the same flags in /etc/troupe/chronos.yaml.
http_address: 127.0.0.1
http_port: 4400
# As in marathon.yaml.
min_unreachable_time: 22secs
