# The container image of a node. It contains only the static binary and an empty data directory,
# without a shell or libraries. Prepare the following build context first, as deploy/compose/up.sh
# does:
#   hutong  CGO_ENABLED=0 go build -trimpath -ldflags='-s -w' ./cmd/hutong
#   data    an empty directory
# Mount a volume at /var/lib/hutong, where the node stores its data. A new named volume inherits the
# directory's owner and mode. This image is for local trials. Distribute only release images, which
# include the licence notices.
FROM scratch
ARG UID=65532
COPY hutong /hutong
COPY --chown=${UID}:${UID} data /var/lib/hutong
USER ${UID}:${UID}
ENTRYPOINT ["/hutong"]
CMD ["help"]
