# Defaults of troupe-batch. To change them, set the same flags in /etc/troupe/batch.yaml.
http_address: 127.0.0.1
http_port: 4500
