"""Compares docs/reference with sources that its generators don't use: running processes, the code, and Ctags."""

import difflib
import html
import json
import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed.node import Node
from testbed.ports import free_port
from testbed.worker import Worker

from tools.reference.api_pages import api_page
from tools.reference.headers import read_headers
from tools.reference.pages import ROOT, committed_pages, make_pages

MOLDAU = Path(os.environ["MOLDAU_BIN"])
PAGES = committed_pages()


def rows(text):
    """The cells of each table row by their columns' headings, under each name in the row's first cell."""
    found = {}
    for table in re.findall(r"(?:^\|.*\n)+", text, re.MULTILINE):
        headings, _, *body = ([cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]] for line in table.splitlines())
        for cells in body:
            found |= dict.fromkeys(re.findall(r"`([^`]+)`", cells[0]), dict(zip(headings, cells, strict=True)))
    return found


def undescribed(names, text):
    """The names that have no row in `text`, or a row without a meaning. A note in bold is no meaning."""
    found = rows(text)
    return sorted(name for name in names if not re.match(r"[^*]*\w", found.get(name, {}).get("meaning", "")))


# A feature's name, and a word in the names of its properties.
FEATURES = {"tiered storage": "remote", "share groups": "share", "streams groups": "streams",
            "dead letters": "deadletterqueue"}


def denied_though_honoured(page):
    """The honoured properties, and their features, that the text under the heading "Ignored" names."""
    honoured, ignored = (re.search(rf"^## {heading}\n(.*?)(?=^## |\Z)", page, re.M | re.S)[1]
                         for heading in ("Honoured", "Ignored"))
    names = rows(honoured).keys()
    prose = " ".join(re.sub(r"<!-- generated:.*?<!-- end -->", "", ignored, flags=re.S).split())
    return sorted({*(names & set(re.findall(r"`([\w.]+)", prose))),
                   *(feature for feature, word in FEATURES.items()
                     if feature in prose.lower() and any(word in name.split(".") for name in names))})


def section(page, heading):
    level = heading.split()[0]
    return re.search(rf"^{re.escape(heading)}\n(.*?)(?=^#{{1,{len(level)}}} |\Z)", PAGES[page], re.M | re.S)[1]


def in_code(pattern, *globs):
    files = [path for glob in globs for path in ROOT.glob(glob) if "tests" not in path.relative_to(ROOT).parts]
    return {name for path in files for name in re.findall(pattern, path.read_text())}


def run(*words):
    return subprocess.run([MOLDAU, *words], capture_output=True, text=True, check=True).stdout


class PageTest(unittest.TestCase):
    maxDiff = None

    def assert_described(self, names, text, at_least=0):
        """`at_least` guards against an independent source that has stopped giving names."""
        self.assertGreaterEqual(len(names), at_least)
        self.assertEqual(undescribed(names, text), [], "docs/internals/documentation.md says where to describe these")


class Pages(PageTest):
    def test_are_up_to_date(self):
        fresh = make_pages(MOLDAU.parents[1])
        changes = [line for name in sorted(fresh.keys() | PAGES.keys()) for line in difflib.unified_diff(
            PAGES.get(name, "").splitlines(), fresh.get(name, "").splitlines(), name, name, n=0, lineterm="")]
        self.assertFalse(changes, "run ./dev docs\n" + "\n".join(changes))

    def test_no_page_says_that_an_honoured_property_or_its_feature_is_missing(self):
        self.assertEqual(denied_though_honoured(PAGES["topic.md"]), [])
        denial = "## Ignored\n\nmoldau lacks tiered\nstorage. `remote.storage.enable=true` is refused.\n"
        self.assertEqual(denied_though_honoured(PAGES["topic.md"].replace("## Ignored\n", denial)),
                         ["remote.storage.enable", "tiered storage"])

    def test_a_missing_row_or_meaning_is_found(self):
        page, row = PAGES["topic.md"], re.compile(r"^(\|[^|]*`retention\.bytes` \|)[^|]*(.*\n)", re.MULTILINE)
        self.assertEqual(undescribed(["retention.bytes"], page), [])
        for mutated in (row.sub("", page), row.sub(r"\1 \2", page), row.sub(r"\1 **Only moldau has it.** \2", page)):
            self.assertEqual(undescribed(["retention.bytes", "retention.ms"], mutated), ["retention.bytes"])


class RunningProcesses(PageTest):
    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.node = cls.enterClassContext(Node("moldau", cls.folder / "node"))
        run("-b", cls.node.bootstrap, "topic", "create", "orders")

    def check_properties(self, page, resource, at_least):
        described = json.loads(run("-b", self.node.bootstrap, "--output", "json", "config", "describe", "--all", *resource))
        self.assert_described([one["name"] for one in described], PAGES[page], at_least)
        listed = rows(PAGES[page])
        for one in described:
            if one["source"] == "default" and one["value"]:
                self.assertIn(f"`{one['value']}`", listed[one["name"]]["default"], one["name"])

    def test_every_property_of_a_broker_is_described_with_its_default(self):
        self.check_properties("broker.md", ["broker", "1"], 370)

    def test_every_property_of_a_topic_is_described_with_its_default(self):
        self.check_properties("topic.md", ["topic", "orders"], 33)

    def test_every_property_of_a_group_is_described_with_its_default(self):
        self.check_properties("group.md", ["group", "GROUP"], 17)

    def test_every_setting_of_every_plugin_is_described(self):
        worker = self.enterContext(Worker("moldau", self.folder / "worker", self.node.bootstrap, free_port()))
        places = [text for name, text in PAGES.items() if name.startswith("connectors/")]
        places += (PAGES["transforms.md"] + PAGES["converters.md"]).split("\n### ")
        common = section("connect-worker.md", "## All connectors")
        plugins = worker.ask("GET", "/connector-plugins?connectorsOnly=false").json
        self.assertGreater(len(plugins), 50)
        for plugin in plugins:
            with self.subTest(plugin["class"]):
                (text,) = [text for text in places if re.search(rf"Class: .*`{re.escape(plugin['class'])}`", text)]
                names = {key["name"] for key in worker.ask("GET", f"/connector-plugins/{plugin['class']}/config").json}
                is_connector = plugin["type"] in ("source", "sink")
                self.assert_described(names - {"converter.type"}, common * is_connector + text)


class Code(PageTest):
    def check_client(self, page, heading, names, at_least):
        self.assert_described(names, section(page, heading), at_least)
        self.assertEqual(names & set(re.findall(r"`([\w.]+)`\n", section(page, "## Ignored"))), set())

    def test_the_client_properties_are_those_that_the_client_reads(self):
        read = r'(?:\btake(?:<[\w:]+>)?\(\s*|\bfind\(|\bproperty = )"([a-z.]+)"|"(compression\.\w+\.level)"'
        for heading, files, at_least in (("## All clients", "src/client/property_reader.cpp", 18),
                                         ("## Producer", "src/client/producer/*.cpp", 20),
                                         ("## Consumer", "src/client/consumer/*.cpp", 20)):
            with self.subTest(heading):
                names = {"".join(name) for name in in_code(read, files)} - {"security.protocol"}
                self.check_client("client.md", heading, names, at_least)
                self.assertEqual(rows(section("client.md", heading)).keys() - names, set(), "the client ignores these")

    def test_the_share_consumers_own_properties_are_described(self):
        names = in_code(r'\btake<bool>\("(share\.[a-z.]+)"', "src/client/share/share_options.cpp")
        self.check_client("client.md", "## Share consumer", names, 2)

    def test_every_security_property_that_the_client_reads_is_described(self):
        names = in_code(r'"((?:ssl|sasl|https|enable)\.[a-z.]*[a-z])"', "src/core/security/sasl/client_settings.cpp",
                        "src/core/security/tls/settings.cpp")
        known = in_code(r"[a-z.]+", "src/client/known_properties.cpp")
        # The TLS library accepts it for brokers and clients alike, and never reads it.
        names = (names & known | {"security.protocol"}) - {"ssl.secure.random.implementation"}
        self.check_client("client.md", "## TLS and SASL", names, 50)

    def test_the_streams_properties_are_those_that_streams_reads(self):
        names = in_code(r'\btake\w*\((?:fmt::format\()?"((?:\{\})?[a-z.]+)"',
                        "src/streams/runtime/application/application_properties.cpp")
        names = {name.format(prefix) for name in names for prefix in ("", "default.")}
        self.check_client("streams.md", "## Honoured", names, 25)
        self.assertEqual(rows(section("streams.md", "## Honoured")).keys() - names, {"topic.*"})

    def test_every_series_of_a_node_is_described(self):
        """The broker's own tests compare the page with a scrape. This also finds series that only some nodes have."""
        names = in_code(r'"((?:kafka|moldau|process)_[a-z0-9_]*[a-z0-9])",\s*"', "src/server/broker/**/*.?pp",
                        "apps/moldau/*.?pp")
        self.assert_described(names, PAGES["metrics.md"], 80)

    def test_the_series_of_connect_and_streams_are_those_that_they_serve(self):
        for heading, pattern, file in (("Connect", r'"(\w+)", "(?:counter|gauge)"', "src/connect/metrics.cpp"),
                                       ("Streams", r'add_(?:counter|gauge)\("(\w+)"',
                                        "src/streams/runtime/application/metrics.cpp")):
            names = {f"moldau_{heading.lower()}_{name}" for name in in_code(pattern, file)}
            self.assert_described(names, section("metrics.md", f"## {heading}"), 15)
            self.assertEqual(rows(section("metrics.md", f"## {heading}")).keys(), names)

    def test_the_series_with_kafka_connects_names_are_those_that_a_worker_serves(self):
        self.assertEqual(rows(section("metrics.md", "## Kafka Connect's names")).keys(),
                         in_code(r'"(kafka_\w+)"', "src/connect/kafka_metrics.cpp"))


class Commands(PageTest):
    def test_every_command_and_option_of_the_manual_page_is_described(self):
        manual = run("manual").replace("\\&", "").replace("\\-", "-").split(".SH EXIT STATUS")[0]
        commands = manual.replace(".SH OPTIONS", ".SS moldau").split("\n.SS ")[1:]
        self.assertGreater(len(commands), 80)
        for command in commands:
            name = command.splitlines()[0]
            with self.subTest(name):
                text = re.search(rf"^#+ {name}\n\n(\w.*?)(?=^#|\Z)", PAGES["commands.md"], re.M | re.S)[1]
                options = [option for line in re.findall(r"^\.B (\S+)", command, re.M) for option in line.split(",")]
                self.assert_described([re.sub(r"\{.*", "", option) for option in options], text)


def public_names(include):
    """The qualified names that Ctags finds, without private ones and the insides of namespaces `detail`."""
    printed = subprocess.run(["ctags-universal", "--options=NONE", "--output-format=json", "--fields=+aKZ", "-R", "-f", "-",
                              "--kinds-c++=cdefgmpstuv", "-D", "MOLDAU_API=", include], capture_output=True, check=True)
    # Ctags puts a friend into the scope around its class, and Doxygen into the class.
    tags = [tag for tag in map(json.loads, printed.stdout.splitlines())
            if tag["path"].endswith(".hpp") and not re.match(r"/\^\s*friend ", tag["pattern"])]
    for tag in tags:
        tag["full"] = "::".join(filter(None, (tag.get("scope"), tag["name"]))).replace("operator ", "operator")
    private = {tag["full"] for tag in tags if tag.get("access") == "private"}
    hidden = private | {tag["full"] for tag in tags if tag["kind"] == "function"}
    return {tag["full"] for tag in tags
            if (tag["full"] not in private or tag.get("access") == "public")
            and not re.search(r"\bdetail::|^std\b|__anon", tag["full"])
            and not any(tag["full"][:found.start()] in hidden for found in re.finditer("::", tag["full"]))}


def api_mistakes(include, headers):
    """The public names that the API pages lack."""
    text = "".join(api_page(header, declarations)[0] for header, declarations in headers.items())
    shown = {re.sub(r"(?<=\w)<.*?>+(?=::|$)", "", html.unescape(name)).replace("operator ", "operator")
             for name in re.findall(r'data-name="([^"]+)"', text)}
    return sorted(public_names(include) - shown)


def uncommented(headers):
    """Overloads share a comment, and a class's members may rely on the class's."""
    declarations = [one for found in headers.values() for one in found]
    return sorted({one.name for one in declarations} - {one.name for one in declarations if one.text})


class Api(PageTest):
    def test_every_public_name_is_on_a_page(self):
        self.assertGreater(len(public_names(ROOT / "include")), 2000)
        self.assertEqual(api_mistakes(ROOT / "include", read_headers(ROOT / "include")), [])

    def test_every_type_and_free_name_is_described(self):
        self.assertEqual(uncommented(read_headers(ROOT / "include")), [], "give these a /// comment")

    def test_a_name_that_the_pages_lack_or_that_has_no_comment_is_found(self):
        include = Path(self.enterContext(tempfile.TemporaryDirectory()))
        header = Path(shutil.copy(ROOT / "include/moldau/client/io_thread.hpp", include))
        before = read_headers(include)
        self.assertEqual(api_mistakes(include, before), [])
        header.write_text(header.read_text().replace(" public:", " public:\n  void pause();", 1))
        self.assertEqual(api_mistakes(include, before), ["moldau::client::io_thread::pause"])
        self.assertEqual(uncommented(before), [])
        header.write_text(re.sub(r"(///.*\n)+(?=class (MOLDAU_API )?io_thread\b)", "", header.read_text()))
        self.assertEqual(uncommented(read_headers(include)), ["moldau::client::io_thread"])
