FROM busybox
COPY carts /carts
CMD ["/carts"]
