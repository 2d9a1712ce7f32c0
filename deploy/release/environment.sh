# Sourced by build.sh and vulnerabilities.sh, so that both describe the same build.

# Override every setting of the machine that changes the output. An empty value would fall back to `go env -w`.
export GOTOOLCHAIN=go1.27.5 GOFLAGS='-mod=readonly -trimpath -buildvcs=false' GOWORK=auto CGO_ENABLED=0 GOAMD64=v1 GOARM64=v8.0 GOFIPS140=off
export LC_ALL=C TZ=UTC
unset GOROOT GOOS GOARCH
[ -z "$(go env GOEXPERIMENT)" ] || { echo "${0##*/}: GOEXPERIMENT must not be set" >&2; exit 1; }

# checked_versions prints the line of vulnerabilities.txt that identifies the versions of all third-party code. Run it in the source tree's root.
checked_versions() {
  echo "Versions 版本: $GOTOOLCHAIN; SHA-256 of go.mod, go.sum and go.work $(cat go.mod go.sum go.work | sha256sum | cut -d' ' -f1)"
}
