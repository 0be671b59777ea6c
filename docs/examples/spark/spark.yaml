# The standalone mode of Spark. See docs/reference/examples.md.
id: /spark
apps:
  - id: master
    cmd: exec /opt/spark/bin/spark-class org.apache.spark.deploy.master.Master --host $HOST --port $PORT0 --webui-port $PORT1
    user: spark
    cpus: 0.5
    mem: 1024
    env: {SPARK_MASTER_OPTS: -Dspark.master.rest.enabled=false}
    constraints: [[hostname, IS, host1]]
    portDefinitions: [{port: 31077}, {port: 31080}]
    requirePorts: true
    upgradeStrategy: {minimumHealthCapacity: 0, maximumOverCapacity: 0}
    healthChecks: [{protocol: MESOS_HTTP, portIndex: 1, intervalSeconds: 5}]
  - id: worker
    cmd: >-
      exec /opt/spark/bin/spark-class org.apache.spark.deploy.worker.Worker --host $HOST --port $PORT0 --webui-port $PORT1
      --cores 1 --memory 1G --work-dir $MESOS_SANDBOX/work spark://host1:31077
    user: spark
    instances: 2
    cpus: 1
    mem: 2048
    portDefinitions: [{port: 0}, {port: 0}]
    dependencies: [master]
