# Defaults of troupe-lb. To change them, set the same flags in /etc/troupe/lb.yaml.
proxy: builtin
credential: /etc/troupe/lb-credential
work_dir: /var/lib/troupe-lb
# Only for `proxy: haproxy`.
group: external
haproxy_config: /var/lib/troupe-lb/haproxy.cfg
domain_certificates: true
health_check: true
app_id_port: 0
