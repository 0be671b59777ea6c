contexts:
  prod:
    master: 10.0.0.1:5050
ssh:
  prod: root@10.0.0.1,admin@10.0.0.2
current: prod
