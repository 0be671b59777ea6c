contexts:
  prod:
    master: 10.0.0.1:5050
ssh:
  prod: root@203.0.113.1
public:
  prod: 10.0.0.1=203.0.113.1
current: prod
