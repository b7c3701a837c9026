"""Builds the site, with and without mistakes, and asks its search in Chromium."""

import functools
import html
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from urllib.parse import urlencode

from tools.site.link_check import check_site

ROOT = Path(__file__).resolve().parents[3]
# Chromium may reach no host at all.
CHROMIUM = ["chromium", "--headless", "--no-sandbox", "--disable-gpu", "--disable-background-networking", "--no-first-run",
            "--disable-component-update", "--disable-sync", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND"]


def temporary_folder():
    return Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))


@functools.cache
def built_site():
    site = temporary_folder()
    subprocess.run([sys.executable, "-B", "-m", "tools.site", site], cwd=ROOT, check=True)
    return site


class Site(unittest.TestCase):
    def test_a_link_to_a_header_leads_to_its_api_page(self):
        self.assertIn('href="api/streams/application.html"', (built_site() / "reference/streams.html").read_text())
        page = (built_site() / "reference/api/streams/application.html").read_text()
        self.assertRegex(page, r'(?s)id="application::close".*?<dd>.*?Commits')

    def test_an_api_page_has_its_headers_overview(self):
        self.assertIn("interactive queries", (built_site() / "reference/api/streams/queries.html").read_text())

    def test_no_table_or_list_is_left_as_text(self):
        for page in built_site().rglob("*.html"):
            for paragraph in re.findall(r"(?s)<p>(.*?)</p>", page.read_text()):
                self.assertNotRegex(paragraph, r"(?m)^(\|---|- |```)", page)


class Mistakes(unittest.TestCase):
    def test_broken_links_and_a_page_outside_of_the_navigation_fail_the_build(self):
        built_site()
        copy = temporary_folder()
        for folder in ("tools/site", "tools/reference"):
            shutil.copytree(ROOT / folder, copy / folder)
        (copy / "docs").mkdir()
        (copy / "include").mkdir()
        (copy / "src").symlink_to(ROOT / "src")
        (copy / "README.md").write_text("# Home\n\n[a](docs/gone.md) [b](docs/page.md#gone) [c](src/gone.cpp)\n")
        (copy / "CHANGELOG.md").write_text("# Changelog\n")
        (copy / "docs/page.md").write_text("# Page\n")
        (copy / "docs/forgotten.md").write_text("# Forgotten\n")
        settings = copy / "tools/site/mkdocs.yml"
        settings.write_text(settings.read_text().split("\nnav:")[0] + "\nnav: [index.md, page.md]\n")
        done = subprocess.run([ROOT / "build/mkdocs/bin/python", "-B", "-m", "mkdocs", "build", "-f", settings], text=True,
                              cwd=copy, env=os.environ | {"PYTHONPATH": str(copy)}, capture_output=True, check=False)
        self.assertIn("Aborted with", done.stdout + done.stderr)
        self.assertNotEqual(done.returncode, 0)
        warnings = "".join(re.findall(r"(?m)^WARNING.*\n(?:  .*\n)*", done.stderr))
        for mistake in ("docs/gone.md", "page.md#gone", "src/gone.cpp", "forgotten.md"):
            self.assertIn(mistake, warnings)

    def test_mistakes_in_html_are_found(self):
        site = temporary_folder()
        (site / "index.html").write_text('<h1 id="top"></h1><a href="#top"></a><a href="https://example.org/"></a>')
        self.assertEqual(check_site(site), [])
        for mistake in ('<a href="gone.html">', '<a href="index.html#gone">', '<img src="gone.png">',
                        '<a href="/index.html">', '<script src="https://example.org/a.js">',
                        '<link rel="stylesheet" href="//example.org/a.css">'):
            (site / "page.html").write_text(mistake)
            self.assertEqual(len(check_site(site)), 1, mistake)


class Search(unittest.TestCase):
    def search(self, query):
        """The address of each result, best first. The page has no timers, so it is complete once it has loaded."""
        profile = temporary_folder()
        url = f"{(built_site() / 'search.html').as_uri()}?{urlencode({'q': query})}"
        page = subprocess.run([*CHROMIUM, f"--user-data-dir={profile}", "--dump-dom", url], capture_output=True, text=True,
                              check=True).stdout
        results = re.search(r'(?s)<ol id="search-results">(.*?)</ol>', page)[1]
        return [html.unescape(link) for link in re.findall(r'<a href="([^"]+)"', results)]

    def assert_answered(self, query, answer):
        """One of the first three results must lead to a section or a row that has the answer."""
        results = self.search(query)[:3]
        texts = []
        for path, _, anchor in (result.partition("#") for result in results):
            after = (built_site() / path).read_text().split(f'id="{anchor}"')[1]
            texts.append(re.sub(r"<[^>]*>", "", re.split(r"<h[1-3]|<a id=|<footer", after)[0]))
        self.assertRegex("\n".join(texts), answer, results)

    def test_finds_how_to_keep_a_topic_for_a_week(self):
        self.assert_answered("keep a topic for a week", r"retention\.ms=604800000")

    def test_finds_how_to_cap_a_nodes_memory(self):
        self.assert_answered("cap a node's memory", r"queued\.max\.request\.bytes|moldau\.memory\.")

    def test_finds_how_to_query_a_store(self):
        pages = [result.partition("#")[0] for result in self.search("query a store")]
        self.assertIn("guide/streams/queries.html", pages[:3])

    def test_finds_answers_to_questions_in_a_kafka_users_words(self):
        for query, answer in (("increase max message size", r"max\.message\.bytes=\d+"),
                              ("check consumer lag", "moldau group describe"),
                              ("purge a topic", "moldau topic delete-records"),
                              ("dead letter queue", r"errors\.deadletterqueue\.topic\.name=")):
            with self.subTest(query):
                self.assert_answered(query, answer)

    def test_puts_an_exact_name_first(self):
        self.assertEqual(self.search("retention.bytes")[0], "reference/topic.html#retention.bytes")
        self.assertEqual(self.search("producer::flush")[0], "reference/api/client/producer.html#producer::flush")


if __name__ == "__main__":
    unittest.main()
