# /etc/vector/vector.yaml
# After a restart, Vector sends the current files again. Lines around a rotation can arrive out of order.
# Only the source and the transform were tested, with Vector 0.57.0.
sources:
  files:
    type: file
    include: [/var/log/troupe/tasks/*/*/*.log]
    fingerprint: {strategy: device_and_inode} # Instances of an app often write the same first line.
    ignore_checkpoints: true # Vector would skip lines of new files that reuse the inode of a removed one.
transforms:
  tasks:
    type: remap
    inputs: [files]
    source: |
      . |= parse_regex!(.file, r'^/var/log/troupe/tasks/(?P<app>[^/]+)/(?P<task>[^/]+)/(?P<stream>[^.]+)')
sinks:
  console:
    type: console
    inputs: [tasks]
    encoding: {codec: json}
