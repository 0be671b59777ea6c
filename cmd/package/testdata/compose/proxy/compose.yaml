# A proxy with a mounted configuration.
services:
  proxy:
    image: busybox
    command: httpd -f -p 80 -h /site
    ports: ["80:80"]
    volumes:
      - ./proxy.conf:/etc/proxy.conf:ro
      - ./site:/site:ro
    depends_on: [backend]
  backend:
    image: busybox
    hostname: api
    command: [sh, -c, 'echo "$$GREETING from $$(hostname)" > /tmp/index.html && exec httpd -f -p 3000 -h /tmp']
    environment: {GREETING: hello}
    expose: [3000]
