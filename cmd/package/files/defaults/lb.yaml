# Defaults of troupe-lb. To change them, set the same flags in /etc/troupe/lb.yaml.
proxy: builtin
credential: /etc/troupe/lb-credential
work_dir: /var/lib/troupe-lb
