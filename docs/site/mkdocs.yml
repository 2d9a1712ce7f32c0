# The manual as a site: `mkdocs build --strict -f docs/site/mkdocs.yml` writes bin/manual. docs/develop/manual.md explains the parts.
site_name: Hutong 互通
docs_dir: ..
site_dir: ../../bin/manual
use_directory_urls: false # so that the site works from a directory, without a server
hooks: [hooks.py]
plugins: [search]

theme:
  name: material
  custom_dir: theme
  font: false # the theme would load fonts from Google
  palette: {primary: blue grey, accent: blue}
  features: [navigation.tabs]
extra: {generator: false}
extra_css: [manual.css]
extra_javascript: [search.js]

markdown_extensions:
  - toc: {permalink: true}
  - sane_lists
  - pymdownx.highlight
  - pymdownx.superfences

# One navigation for both languages. A title is "English | 中文"; a page without one has its heading.
# DIR/*.md stands for the pages of that directory that are not named elsewhere, so a new page needs no line here.
nav:
  - Start | 入门:
      - index.md
      - Quickstart | 快速入门: quickstart.md
      - glossary.md
  - Verifier | 核验方:
      - start/verifier.md
      - In a browser | 在浏览器中:
          - console/README.md
          - console/check.md
          - console/patrol.md
          - console/services.md
      - From your system | 从你的系统:
          - integrate/go.md
          - examples/README.md
          - integrate/*.md
  - Authority | 签发机关:
      - start/authority.md
      - console/issue.md
      - integrate/sync.md
      - integrate/signs-of-life.md
      - operate/seals.md
      - operate/pdf.md
      - operate/code-patterns.md
      - integrate/objections.md
      - integrate/names.md
      - integrate/records.md
  - Operator | 省级运维:
      - start/operator.md
      - start/first-day.md
      - Run a province | 运行:
          - operate/operations.md
          - operate/enrolment.md
          - operate/runbook.md
          - operate/doctor.md
          - operate/cluster.md
          - operate/mirror.md
          - operate/gate.md
          - operate/planning.md
          - operate/backup.md
          - operate/records.md
          - operate/*.md
      - The console | 控制台:
          - console/*.md
      - Secure it | 安全与密评:
          - secure/assessment.md
          - demo-gm.md
          - secure/*.md
  - Coordinator | 协调方:
      - start/coordinator.md
      - coordinate/founding.md
      - coordinate/admitting.md
      - coordinate/centre.md
      - coordinate/routine.md
      - coordinate/status.md
      - coordinate/changes.md
      - coordinate/types.md
      - coordinate/stolen.md
      - coordinate/lost-key.md
      - coordinate/fork.md
      - coordinate/*.md
      - console/country.md
      - secure/keys.md
  - Contributor | 贡献者:
      - start/contributor.md
      - develop/first-change.md
      - explain/architecture.md
      - develop/*.md
      - decisions/README.md
  - Reference | 参考:
      - reference/*.md
      - Formats | 格式:
          - formats/README.md
          - formats/*.md
  - Background | 原理:
      - How it works | 工作原理:
          - explain/*.md
      - Evidence | 证据:
          - evidence/*.md
