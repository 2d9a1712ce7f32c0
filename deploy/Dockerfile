# The image of a node: the static binary and an empty directory for its data, nothing else; no shell, no libraries.
# The build context holds two things, both made outside (deploy/compose/up.sh does it):
#   hutong  go generate ./cmd/hutong-wasm && CGO_ENABLED=0 go build -tags verifier -trimpath -ldflags='-s -w' ./cmd/hutong
#   data    an empty directory
# A node keeps its data below /var/lib/hutong: mount a volume there. A new named volume inherits owner and mode.
# This image is for trials on the machine that builds it. Distribute only the image of a release, which adds the licence notices.
FROM scratch
ARG UID=65532
COPY hutong /hutong
COPY --chown=${UID}:${UID} data /var/lib/hutong
USER ${UID}:${UID}
ENTRYPOINT ["/hutong"]
CMD ["help"]
