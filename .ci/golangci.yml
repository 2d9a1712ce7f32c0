version: "2"
run:
  build-tags: [integration, e2e, release, long, encrypted]
  relative-path-mode: wd
linters:
  default: none
  enable:
    - govet
    - staticcheck
    - unused
    - ineffassign
    - nolintlint # an exception names its linter and its reason
  settings:
    staticcheck:
      checks: [all, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -ST1023, -QF*] # staticcheck's own default
    nolintlint:
      require-explanation: true
      require-specific: true
formatters:
  enable: [gofmt]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
