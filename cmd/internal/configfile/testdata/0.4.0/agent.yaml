attributes: "rack:a # 1" # also for hosts that `troupe host add` adds later
close_private_ports: "true" # also for hosts that `troupe host add` adds later
# Ours.
docker_registry: http://10.0.0.254:5000
# Access from other hosts, set by `troupe invite` or `troupe join`.
ip: 10.0.0.2
ssl_ca_file: /etc/troupe/ssl/ca.crt
ssl_cert_file: /etc/troupe/ssl/host.crt
ssl_key_file: /etc/troupe/ssl/host.key
authenticate_http_readonly: true
http_authenticators: basic,master
master: 10.0.0.1:5050,10.0.0.2:5050
hostname: 10.0.0.2
advertise_ip: 10.0.0.2
# End of the access from other hosts.
gc_delay: 2days
