"""Makes a site of pages that are written for a plain Markdown viewer. CONTRIBUTING.md has the rules
for authors.
"""

import fnmatch
import html
import json
import logging
import posixpath
import re
import shutil
from pathlib import Path

from mkdocs.structure.nav import Navigation

log = logging.getLogger("mkdocs.hooks")  # --strict fails on a warning
DOCS = Path(__file__).resolve().parent.parent
ROOT = DOCS.parent
CHINESE = "zh-CN/"

navigations = {}  # by language
sources = set()  # files and directories of the repository that pages link to


def language(page):
    return "zh" if page.file.src_uri.startswith(CHINESE) else "en"


def on_config(config):
    sources.clear()
    config.mdx_configs["toc"]["slugify"] = anchor
    config.theme.static_templates.clear()  # the page for 404 and the sitemap need the address of a server


def anchor(heading, _separator):
    """The rule of plain viewers, and of TestPagesReferToWhatExists. The default would drop Chinese
    characters.
    """
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


# Navigation


def on_files(files, config):
    for file in list(files):
        if Path(file.abs_src_path) == DOCS / file.src_uri and not published(file.src_uri):
            files.remove(file)

    pages = sorted(file.src_uri for file in files.documentation_pages())
    named = set(leaves(config.nav))
    others = [page for page in pages if page not in named]
    config.nav = [
        {"en": translate(config.nav, "", pages, others)},
        {"zh": translate(config.nav, CHINESE, pages, others)},
    ]
    for page in set(pages) - set(leaves(config.nav)):
        if not page.startswith(("architecture.md", "decisions/", "dependencies.md")):  # CONTRIBUTING.md links to them
            log.warning("%s is not in the navigation of docs/site/mkdocs.yml", page)


def published(path):
    return path.endswith(".md") or path.startswith("images/")


def leaves(entry):
    if isinstance(entry, str):
        return [entry]

    return [leaf for child in (entry.values() if isinstance(entry, dict) else entry) for leaf in leaves(child)]


def translate(entries, prefix, pages, others):
    """Returns the navigation of one language. The Chinese one omits pages without a translation."""
    result = []
    for entry in entries:
        title, content = next(iter(entry.items())) if isinstance(entry, dict) else (None, entry)
        if isinstance(content, list):
            children = translate(content, prefix, pages, others)
            found = [children] if children else []
        else:
            paths = fnmatch.filter(others, content) if "*" in content else [content]
            found = [prefix + path for path in paths if not prefix or prefix + path in pages]

        result += [{title.split(" | ")[1 if prefix else 0]: item} if title else item for item in found]

    return result


def on_nav(nav, config, files):
    for root in nav.items:
        pages = [page for page in nav.pages if language(page) == root.title]
        pages[0].previous_page = pages[-1].next_page = None
        for section in root.children:
            section.parent = None

        navigations[root.title] = Navigation(root.children, pages)
        navigations[root.title].homepage = pages[0]


def on_page_context(context, page, config, nav):
    config.theme["language"] = language(page)
    context["nav"] = navigations[language(page)]


# Markdown

ITEM = re.compile(r"( *)(- |\d+\. )")
LINK = re.compile(r"\]\(([\w./-]+)(#[^)]*)?\)")


def on_page_markdown(markdown, page, config, files):
    """Python-Markdown needs an empty line before a list or a table, and four spaces for each level
    of a list.
    """
    lines, previous, in_code = [], "", False
    levels = []  # the column at which the text of each open item starts
    loose = False  # whether the last item has several paragraphs
    for line in markdown.split("\n"):
        text = line.lstrip(" ")
        indent, item = len(line) - len(text), ITEM.match(line)
        if in_code:
            line = "    " * len(levels) + line[min(indent, levels[-1] if levels else 0) :]
        elif text:
            depth = len(levels)
            if item or not previous or text.startswith(("#", "```")):
                levels = [column for column in levels if column <= indent]

            starts_block = item and not depth or text.startswith("|") and not previous.startswith("|")
            if previous and (starts_block or depth and not levels and not item or item and loose):
                lines.append("")

            if levels or item:
                line = "    " * len(levels) + text

            if item:
                levels.append(item.end())

            loose = not item and (loose or not previous)
            line = re.sub(r"^( *```\w+) .*", r"\1", line)  # tests find examples by a name after the language
            line = LINK.sub(lambda link: resolve(link, page), line)

        in_code ^= text.startswith("```")
        lines.append(line)
        previous = text

    return "\n".join(lines)


def resolve(link, page):
    """Leads a link to a directory to its README, and a link to anything but a page or an image to a
    copy in the site.
    """
    path = posixpath.normpath(posixpath.join("docs", posixpath.dirname(page.file.src_uri), link[1]))
    if path.startswith("../") or not (ROOT / path).exists():
        log.warning("%s links to %s, which does not exist", page.file.src_uri, link[1])
        return link[0]

    if path.startswith("docs/") and (ROOT / path / "README.md").exists():
        return f"]({posixpath.join(link[1], 'README.md')}{link[2] or ''})"

    if path.startswith("docs/") and published(path.removeprefix("docs/")):
        return link[0]

    sources.add(path)
    return f"](source:{path})"  # MkDocs leaves an address with a scheme alone


def on_page_content(content, page, config, files):
    if re.search(r"<p><code>\w*\n|<p>```", content):
        log.warning(
            "%s: a code block shows as text; indent its fence like the text of its list item", page.file.src_uri
        )

    base = "../" * page.url.count("/")
    content = re.sub(r'href="source:([^"]*)"', lambda link: f'href="{base}source/{source_page(link[1])}"', content)
    return re.sub(r"<td.*</td>", lambda cell: cell[0].replace("\\|", "|"), content)


# Files beside the pages


def source_page(path):
    return path.replace("/", "--").lstrip(".") + ".html"


def on_post_build(config):
    site = Path(config.site_dir)
    (site / "source").mkdir(exist_ok=True)
    for path in sources:
        (site / "source" / source_page(path)).write_text(show(path), encoding="utf-8")

    # A page that was opened as a file may load a script, but no JSON.
    index = site / "search/search_index.json"
    sections = [[d["location"], d["title"], d["text"]] for d in json.loads(index.read_text(encoding="utf-8"))["docs"]]
    (site / "search/sections.js").write_text(
        f"var sections = {json.dumps(sections, ensure_ascii=False)};\n", encoding="utf-8"
    )
    index.unlink()
    # for the theme's search, which search.js replaces
    shutil.rmtree(site / "assets/javascripts/lunr", ignore_errors=True)


def show(path):
    """Returns a page with the text of a file, or with the introduction and the names of a directory."""
    source = ROOT / path
    if source.is_dir():
        introductions = [
            file.read_text(encoding="utf-8") for file in (source / "README.md", source / "doc.go") if file.exists()
        ]
        text = "\n".join(introductions + [file.name + "/" * file.is_dir() for file in sorted(source.iterdir())])
    else:
        text = source.read_text(encoding="utf-8")

    return f'<!doctype html><meta charset="utf-8"><title>{path}</title><h3>{path}</h3><pre>{html.escape(text)}</pre>\n'
