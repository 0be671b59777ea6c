# Defaults of troupe-lb. To change them, set the same flags in /etc/troupe/lb.yaml.
proxy: builtin
refuse_other_sites: true
credential: /etc/troupe/lb-credential
work_dir: /var/lib/troupe-lb
