# Keys for the process and its restarts.
services:
  console:
    image: busybox
    command: [sh, -c, "httpd -p 80 -h /site && exec busybox cat"]
    stdin_open: true
    hostname: console
    domainname: example.test
    oom_score_adj: 300
    ports: ["8007:80"]
    volumes: ["./site:/site:ro", "runs:/runs"]
  # Its first run lasts until a client requests /cgi-bin/release. Each later one fails at once.
  failing:
    image: busybox
    command: [sh, -c, "echo run >> /runs/log; until [ -e /runs/released ]; do sleep 1; done; exit 1"]
    restart: on-failure:2
    volumes: ["runs:/runs"]
volumes:
  runs:
