# Two services that share a volume, and a folder of the project.
services:
  writer:
    image: busybox
    command: [sh, -c, 'echo added >> /seed/list; head -2 /seed/list > /out/index.html; exec sleep 1000']
    stop_grace_period: 1s
    volumes: [pages:/out, ./seed:/seed]
  reader:
    image: busybox
    command: [sh, -c, '{ touch /www/new && echo writable || echo read-only; } > /tmp/mode; ln -s /www /tmp/pages; exec httpd -f -p 80 -h /tmp']
    ports: [{target: 80, published: 8004}]
    volumes: [pages:/www:ro]
volumes:
  pages:
