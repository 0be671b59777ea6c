# Monitoring with secrets.
services:
  exporter:
    image: busybox
    command: [sh, -c, 'echo "/:monitor:$$(cat /run/secrets/password)" > /tmp/httpd.conf && exec httpd -f -p 9100 -h /exporter -c /tmp/httpd.conf']
    pid: host
    group_add: ["4242"]
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    cap_add: [NET_RAW]
    secrets: [password]
    extra_hosts: ["host.docker.internal:host-gateway"]
    volumes:
      - ./exporter:/exporter:ro
      - /etc/os-release:/host/os-release:ro
  dashboard:
    image: busybox
    command: [sh, /scrape]
    ports: ["8005:80"]
    secrets: [{source: password, target: login}]
    volumes: [./scrape.sh:/scrape:ro]
    depends_on: [exporter]
secrets:
  password: {file: ./password.txt}
