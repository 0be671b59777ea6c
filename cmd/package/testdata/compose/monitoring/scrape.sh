httpd -p 80 -h /tmp
while sleep 1; do
	wget -q -O /tmp/index.html "http://monitor:$(cat /run/secrets/login)@exporter:9100/cgi-bin/metrics"
	wget -q -O - http://exporter:9100/cgi-bin/metrics 2>&1 | grep -o '401.*' > /tmp/anonymous
done
