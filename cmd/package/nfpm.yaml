# The contents of the .deb and .rpm packages. cmd/package sets ARCH, VERSION, MESOS_VERSION, BINARY, GPUS and
# COPYRIGHT.
name: troupe
arch: ${ARCH}
version: ${VERSION}
section: admin
priority: optional
maintainer: Troupe <troupe-project@users.noreply.github.com>
homepage: https://github.com/troupe-project/troupe
license: Apache-2.0
description: |
  Cluster manager, compatible with Apache Mesos
  Master, agent, Marathon, Chronos, DNS and the tools, in one program that also answers to the names of Mesos' programs. It takes the place
  of the packages mesos, marathon, chronos and mesos-dns, and reads their configuration files.

# This package replaces those of Mesos and keeps their configuration files. In Debian, the package mesos stays installed
# without the replaced files, because programs load its library. RPM has no such relation.
provides: ["mesos (= ${MESOS_VERSION})", mesosphere, marathon, chronos, mesos-dns]
conflicts: [mesosphere, marathon, chronos, mesos-dns]
replaces: [mesos, mesosphere, marathon, chronos, mesos-dns]
recommends: [restic] # for snapshots
overrides:
  rpm:
    provides: ["mesos = ${MESOS_VERSION}", marathon, chronos, mesos-dns]
    conflicts: [mesos, marathon, chronos, mesos-dns]

scripts:
  postinstall: cmd/package/files/postinstall
  preremove: cmd/package/files/preremove
  postremove: cmd/package/files/postremove

deb:
  compression: gzip # supported by all releases of Debian and Ubuntu, and fast

rpm:
  buildhost: localhost # The default is the name of this host, which would make builds differ.

contents:
  - {src: "${BINARY}", dst: /usr/bin/troupe, expand: true, file_info: {mode: 0755}}
  - {src: "${COPYRIGHT}", dst: /usr/share/doc/troupe/copyright, expand: true, file_info: {mode: 0644}}
  - {type: dir, dst: /usr/libexec/troupe}
  # Not in the container image, because this program needs the host's C library.
  - {src: "${GPUS}", dst: /usr/libexec/troupe/troupe-gpus, expand: true, file_info: {mode: 0755}}
  # With another name for the same folder, removing the package mesos would delete these files.
  - {src: cmd/package/files/mesos-master.service, dst: /lib/systemd/system/mesos-master.service, packager: deb}
  - {src: cmd/package/files/mesos-slave.service, dst: /lib/systemd/system/mesos-slave.service, packager: deb}
  - {src: cmd/package/files/mesos-master.service, dst: /usr/lib/systemd/system/mesos-master.service, packager: rpm}
  - {src: cmd/package/files/mesos-slave.service, dst: /usr/lib/systemd/system/mesos-slave.service, packager: rpm}
  - {src: cmd/package/files/marathon.service, dst: /usr/lib/systemd/system/marathon.service}
  - {src: cmd/package/files/chronos.service, dst: /usr/lib/systemd/system/chronos.service}
  - {src: cmd/package/files/mesos-dns.service, dst: /usr/lib/systemd/system/mesos-dns.service}
  - {src: cmd/package/files/troupe-master.service, dst: /usr/lib/systemd/system/troupe-master.service}
  - {src: cmd/package/files/troupe-agent.service, dst: /usr/lib/systemd/system/troupe-agent.service}
  - {src: cmd/package/files/troupe-marathon.service, dst: /usr/lib/systemd/system/troupe-marathon.service}
  - {src: cmd/package/files/troupe-chronos.service, dst: /usr/lib/systemd/system/troupe-chronos.service}
  - {src: cmd/package/files/troupe-batch.service, dst: /usr/lib/systemd/system/troupe-batch.service}
  - {src: cmd/package/files/troupe-tasks.service, dst: /usr/lib/systemd/system/troupe-tasks.service}
  - {src: cmd/package/files/troupe-dns.service, dst: /usr/lib/systemd/system/troupe-dns.service}
  - {src: cmd/package/files/troupe-lb.service, dst: /usr/lib/systemd/system/troupe-lb.service}
  - {src: cmd/package/files/defaults/, dst: /usr/share/troupe/}

  # Slurm's commands, outside of PATH. `troupe batch env` adds them.
  - {type: dir, dst: /usr/libexec/troupe/slurm}
  - {type: symlink, src: ../../../bin/troupe, dst: /usr/libexec/troupe/slurm/sacct}
  - {type: symlink, src: ../../../bin/troupe, dst: /usr/libexec/troupe/slurm/sacctmgr}
  - {type: symlink, src: ../../../bin/troupe, dst: /usr/libexec/troupe/slurm/salloc}
  - {type: symlink, src: ../../../bin/troupe, dst: /usr/libexec/troupe/slurm/sbatch}
  - {type: symlink, src: ../../../bin/troupe, dst: /usr/libexec/troupe/slurm/scancel}
  - {type: symlink, src: ../../../bin/troupe, dst: /usr/libexec/troupe/slurm/scontrol}
  - {type: symlink, src: ../../../bin/troupe, dst: /usr/libexec/troupe/slurm/sinfo}
  - {type: symlink, src: ../../../bin/troupe, dst: /usr/libexec/troupe/slurm/squeue}
  - {type: symlink, src: ../../../bin/troupe, dst: /usr/libexec/troupe/slurm/srun}
  - {type: symlink, src: ../../../bin/troupe, dst: /usr/libexec/troupe/slurm/sshare}
  - {src: cmd/package/files/profile, dst: /etc/profile.d/troupe-batch.sh, type: config|noreplace}

  # The program names of Mesos.
  - {type: symlink, src: troupe, dst: /usr/bin/mesos}
  - {type: symlink, src: troupe, dst: /usr/bin/mesos-cat}
  - {type: symlink, src: troupe, dst: /usr/bin/mesos-dns}
  - {type: symlink, src: troupe, dst: /usr/bin/mesos-execute}
  - {type: symlink, src: troupe, dst: /usr/bin/mesos-init-wrapper}
  - {type: symlink, src: troupe, dst: /usr/bin/mesos-local}
  - {type: symlink, src: troupe, dst: /usr/bin/mesos-ps}
  - {type: symlink, src: troupe, dst: /usr/bin/mesos-resolve}
  - {type: symlink, src: troupe, dst: /usr/bin/mesos-tail}
  - {type: symlink, src: troupe, dst: /usr/bin/marathon}
  - {type: symlink, src: troupe, dst: /usr/bin/chronos}
  - {type: symlink, src: ../bin/troupe, dst: /usr/sbin/mesos-agent}
  - {type: symlink, src: ../bin/troupe, dst: /usr/sbin/mesos-master}
  - {type: symlink, src: ../bin/troupe, dst: /usr/sbin/mesos-slave}

  - {src: cmd/package/files/default-mesos, dst: /etc/default/mesos, type: config|noreplace}
  - {src: cmd/package/files/default-mesos-slave, dst: /etc/default/mesos-slave, type: config|noreplace}
  - {src: cmd/package/files/quorum, dst: /etc/mesos-master/quorum, type: config|noreplace}
  - {src: cmd/package/files/logrotate, dst: /etc/logrotate.d/troupe, type: config|noreplace}
  - {type: dir, dst: /etc/mesos}
  - {type: dir, dst: /etc/mesos-slave}
  - {type: dir, dst: /etc/marathon/conf}
  # The port of the Chronos packages, because Marathon uses the default port.
  - {src: cmd/package/files/http_port, dst: /etc/chronos/conf/http_port, type: config|noreplace}
  - {type: dir, dst: /etc/mesos-dns}
  - {type: dir, dst: /etc/troupe}
  - {type: dir, dst: /var/lib/mesos}
  - {type: dir, dst: /var/log/mesos}

  # The usual directory for the logs of Mesos.
  - {type: symlink, src: troupe-master.log, dst: /var/log/mesos/mesos-master.log}
  - {type: symlink, src: troupe-master.log, dst: /var/log/mesos/mesos-master.INFO}
  - {type: symlink, src: troupe-agent.log, dst: /var/log/mesos/mesos-slave.log}
  - {type: symlink, src: troupe-agent.log, dst: /var/log/mesos/mesos-slave.INFO}
