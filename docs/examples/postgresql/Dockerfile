# For PostgreSQL 17, use debian:13, and replace 15 in the last line. Decide before the first start: one version can't read the other's files.
FROM debian:12
RUN apt-get update && apt-get install -y --no-install-recommends postgresql patroni python3-etcd etcd-server etcd-client curl
ENV PATH=/usr/lib/postgresql/15/bin:/usr/bin:/bin
