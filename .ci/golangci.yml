version: "2"
run:
  build-tags: [integration, e2e, release, long, encrypted]
  relative-path-mode: wd
linters:
  default: none
  enable:
    - govet
    - errcheck
    - staticcheck
    - unused
    - ineffassign
    - nolintlint # each exception must specify a linter and a reason
    - lll # line width
    - wsl_v5 # blank lines
  settings:
    errcheck:
      exclude-functions: [fmt.Fprint, fmt.Fprintf, fmt.Fprintln] # reports, prompts and buffers
    lll:
      line-length: 120
      tab-width: 4
    wsl_v5:
      default: none
      enable: [after-block, err, leading-whitespace, trailing-whitespace]
    staticcheck:
      checks: [all, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -ST1023, -QF*] # staticcheck's own default
    nolintlint:
      require-explanation: true
      require-specific: true
  exclusions:
    rules:
      # These statements cannot assign a result. Code that writes a file must check Close without defer.
      - linters: [errcheck]
        source: '^\s*(defer|go) '
      # Tests provoke errors on purpose, for example by writing to a peer that hangs up.
      - linters: [errcheck]
        path: _test\.go
      # A long string stays in one piece, so that a search for a message finds it.
      - linters: [lll]
        source: '^([^"`]|"([^"\\]|\\.)*"|`[^`]*`)*("([^"\\]|\\.){50,}"|`[^`]{50,})'
      # Continuation lines of a raw string: gofmt starts code with a tab, a keyword or a closing bracket.
      - linters: [lll]
        source: '^([^\t/})cftv]|c[^o]|co[^n]|f[^u]|t[^y]|v[^a])'
      # Comments that cannot be reflowed: preformatted text and the output of examples.
      - linters: [lll]
        source: '^\s*//(\t| Output:)'
formatters:
  enable: [gofmt]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
