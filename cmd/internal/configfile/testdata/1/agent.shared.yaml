# Set by `troupe host add --set`, and copied to hosts that it adds later.
attributes: "rack:a # 1"
close_private_ports: "true"
