FROM debian:12
RUN apt-get update && apt-get install -y --no-install-recommends postgresql patroni python3-etcd etcd-server etcd-client curl
ENV PATH=/usr/lib/postgresql/15/bin:/usr/bin:/bin
