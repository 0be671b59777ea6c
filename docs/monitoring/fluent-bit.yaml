# /etc/fluent-bit/fluent-bit.yaml
parsers:
  - name: troupe
    format: regex
    regex: '^/var/log/troupe/tasks/(?<app>[^/]+)/(?<task>[^/]+)/(?<stream>[^.]+)'
pipeline:
  inputs:
    - name: tail
      path: /var/log/troupe/tasks/*/*/*.log
      path_key: path
      read_from_head: true
      refresh_interval: 10
      db: /var/lib/fluent-bit/troupe.db
  filters:
    - name: parser
      match: '*'
      key_name: path
      parser: troupe
      reserve_data: true
  outputs:
    - name: stdout # Replace it by your log system, or a shipper that runs as an app reads its own output again.
      match: '*'
