# Ours.
docker_registry: http://10.0.0.254:5000
gc_delay: 2days
