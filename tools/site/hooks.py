"""MkDocs' hooks: README.md is the home page, the headers give the API pages, and the search needs no server."""

import json
import re
from pathlib import Path
from typing import Any

import mkdocs
from mkdocs.structure.files import File

from tools.reference.api_pages import api_page, by_library, page_of
from tools.reference.headers import read_headers
from tools.reference.tables import notes
from tools.site.markdown_rules import RepositoryPages, github_anchor
from tools.site.search_index import page_entries

ROOT = Path(__file__).resolve().parents[2]
# MkDocs' own search loads its index by a request, which browsers refuse on file://. Only its search library is used.
LUNR = Path(mkdocs.__file__).parent / "contrib" / "search" / "templates" / "search" / "lunr.js"
ROOT_PAGES = {"README.md": "index.md", "CHANGELOG.md": "changelog.md"}
PROPERTY_NAME = re.compile(r"(?<=></a><code>)[\w.]+")

rules = RepositoryPages(ROOT)
headers = read_headers(ROOT / "include")
api_sources = {page_of(header): header for header in headers}
search_entries: list[dict[str, str]] = []


def fill_navigation(items: list[Any]) -> list[Any]:
    """Replaces the placeholders of mkdocs.yml with the generated pages."""
    generated: dict[str, list[Any]] = {
        "CONNECTORS": [{note["title"]: f"reference/connectors/{page}.md"} for page, note in notes("connectors").items()],
        "HEADERS": [{title: [{Path(header).name: page_of(header)} for header in paths]}
                    for title, paths in by_library(headers).items()]}
    filled: list[Any] = []
    for item in items:
        if isinstance(item, str):
            filled += generated.get(item, [item])
        else:
            filled.append({title: fill_navigation(below) if isinstance(below, list) else below
                           for title, below in item.items()})
    return filled


def on_config(config: Any) -> None:
    config.nav = fill_navigation(config.nav)
    config.markdown_extensions.append(rules)
    config.mdx_configs["toc"] = {"slugify": github_anchor}


def on_files(files: Any, config: Any) -> None:
    rules.site_paths = {f"docs/{file.src_uri}": file.src_uri for file in files if file.src_dir == config.docs_dir}
    rules.site_paths |= ROOT_PAGES | {f"include/{header}": page for page, header in api_sources.items()}
    for source, page in ROOT_PAGES.items():
        files.append(File.generated(config, page, content=(ROOT / source).read_text()))
    files.append(File.generated(config, "lunr.js", content=LUNR.read_text()))
    files.append(File.generated(config, "icon.svg", content=(ROOT / "src/admin/console/pages/icon.svg").read_text()))
    for page, header in api_sources.items():
        files.append(File.generated(config, page, content=f"# {header}\n"))


def on_page_markdown(markdown: str, page: Any, **_: Any) -> None:
    rules.source = next(source for source, path in rules.site_paths.items() if path == page.file.src_uri)


def on_page_content(content: str, page: Any, **_: Any) -> str:
    title = page.toc.items[0].title if page.toc.items else page.title
    if header := api_sources.get(page.file.src_uri):
        content, page.meta["contents"] = api_page(header, headers[header])
    search_entries.extend(page_entries(page.url, title, content))
    # A property's name may break after a dot.
    content = PROPERTY_NAME.sub(lambda name: name[0].replace(".", ".<wbr>"), content)
    # A wide table scrolls by itself, not the page.
    return content.replace("<table>", '<div class="table"><table>').replace("</table>", "</table></div>")


def on_post_build(config: Any) -> None:
    entries = json.dumps(search_entries, separators=(",", ":"))
    Path(config.site_dir, "search_entries.js").write_text(f"const searchEntries = {entries};\n")
