# An app in the network of a VPN client, and a server that it reaches at a fixed address.
services:
  vpn:
    image: busybox
    hostname: gateway
    cap_add: [NET_ADMIN]
    command: [sh, -c, 'busybox ip link add lo0 type bridge && echo search tunnel.test >> /etc/resolv.conf && exec sleep 9999']
    init: true
    ports: ["8006:80"]
    networks: {inner: {ipv4_address: 172.29.7.9}}
  app:
    image: busybox
    network_mode: service:vpn
    command: httpd -f -p 80 -h /site
    init: true
    volumes: [./site:/site:ro]
  store:
    image: busybox
    command: httpd -f -p 172.29.7.2:80 -h /store
    init: true
    volumes: [./store:/store:ro]
    networks: {inner: {ipv4_address: 172.29.7.2}}
networks:
  inner:
    ipam: {config: [{subnet: 172.29.7.0/24}]}
