# HDFS and YARN on three hosts. See docs/reference/examples.md.
name: hadoop
x-hadoop: &hadoop
  image: apache/hadoop:3.4.1
  restart: always
  environment: &settings
    CORE-SITE.XML_fs.defaultFS: hdfs://namenode
    HDFS-SITE.XML_dfs.namenode.name.dir: /data/name
    HDFS-SITE.XML_dfs.datanode.data.dir: /data/blocks
    # Writes continue while one of only three data nodes restarts.
    HDFS-SITE.XML_dfs.client.block.write.replace-datanode-on-failure.policy: NEVER
    YARN-SITE.XML_yarn.resourcemanager.hostname: resourcemanager
    YARN-SITE.XML_yarn.nodemanager.aux-services: mapreduce_shuffle
    YARN-SITE.XML_yarn.nodemanager.resource.memory-mb: 3072
    YARN-SITE.XML_yarn.nodemanager.vmem-check-enabled: "false"
    CAPACITY-SCHEDULER.XML_yarn.scheduler.capacity.root.queues: default
    CAPACITY-SCHEDULER.XML_yarn.scheduler.capacity.root.default.capacity: 100
    MAPRED-SITE.XML_mapreduce.framework.name: yarn
    MAPRED-SITE.XML_mapreduce.application.classpath: /opt/hadoop/share/hadoop/mapreduce/*
services:
  namenode:
    <<: *hadoop
    command: [hdfs, namenode]
    hostname: namenode
    environment:
      <<: *settings
      ENSURE_NAMENODE_DIR: /data/name
      # Java caches addresses for 30 seconds. With an outdated one, the name node would refuse a restarted data node.
      HDFS_NAMENODE_OPTS: -Dsun.net.inetaddr.ttl=0
    volumes: ["name:/data"]
  datanode:
    <<: *hadoop
    command: [hdfs, datanode]
    volumes: ["blocks:/data"]
    healthcheck:
      test: wget -qO- 'http://127.0.0.1:9864/jmx?qry=Hadoop:service=DataNode,name=DataNodeInfo' | grep -q RUNNING
      interval: 5s
      start_period: 5m
    x-troupe: {members: 3}
  resourcemanager:
    <<: *hadoop
    command: [yarn, resourcemanager]
    hostname: resourcemanager
  nodemanager:
    <<: *hadoop
    command: [yarn, nodemanager]
    mem_reservation: 3584m # YARN's memory-mb, and the node manager itself
    deploy: {mode: global}
volumes: {name: {}, blocks: {}}
