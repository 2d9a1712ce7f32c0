# The manual as a site: `mkdocs build --strict -f docs/site/mkdocs.yml` writes bin/manual.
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
  - Start | 入门: [index.md, demo.md, pilot.md]
  - Clerk | 窗口人员: [verify/*.md]
  - Authority | 签发机关: [issue/revoke.md, issue/*.md]
  - Operator | 省级运维: [operate/install.md, operate/enrol.md, operate/routine.md, operate/runbook.md, operate/mirrors.md, operate/*.md]
  - Coordinator | 协调方: [coordinate/found.md, coordinate/*.md]
  - Integrator | 系统集成: [integrate/*.md]
  - Reference | 参考:
      - Overview | 总览: reference/README.md
      - glossary.md
      - reference/*.md
      - Checking | 核验:
          [reference/reasons.md, reference/counter.md, reference/offline.md]
      - Statuses | 证照状态:
          [reference/statuses.md, reference/sealed-files.md, reference/tables.md, reference/connector.md, reference/databases.md]
      - The trust list | 信任清单:
          [reference/anchors.md, reference/renewals.md, reference/crls.md, reference/authorities.md]
      - Installing | 安装:
          [reference/sizing.md, reference/deployment.md, reference/settings.md, reference/pilots.md, reference/mirrors.md, reference/assessment.md]
      - Operating | 运维:
          [reference/tasks.md, reference/access.md, reference/nodes.md, reference/backup.md, reference/records.md, reference/metrics.md, reference/federation.md]
      - Programming | 开发对接:
          [reference/api.md, reference/clients.md, reference/services.md, reference/stores.md, reference/sharing.md]
      - Security | 安全: [secure/threat-model.md, secure/*.md]
      - Evidence | 验证材料: [evidence/*.md]
      - spec.md
      - vectors/README.md
      - Formats | 格式: [formats/README.md, formats/*.md, examples/README.md, examples/python/README.md]
