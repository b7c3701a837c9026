"""Compares the guide's list of different defaults with the defaults that the pinned librdkafka prints.

moldau's defaults come from docs/reference/client.md, which the test docs.reference keeps equal to the headers.
"""

import re
import subprocess
import unittest

from testbed import ROOT, install

GUIDE = (ROOT / "docs/guide/client/from-librdkafka.md").read_text()
REFERENCE = (ROOT / "docs/reference/client.md").read_text()
PRINT_PROPERTIES = """
import ctypes, confluent_kafka
print(confluent_kafka.libversion()[0], flush=True)
stdout = ctypes.c_void_p.in_dll(ctypes.CDLL(None), "stdout")
ctypes.CDLL(confluent_kafka.cimpl.__file__).rd_kafka_conf_properties_show(stdout)
"""

# librdkafka's and moldau's spellings of defaults that mean the same.
EQUIVALENT = {
    "acks": ("-1", "all"),
    "compression.lz4.level": ("-1", "9"),  # both choose the codec's usual level
    "compression.zstd.level": ("-1", "3"),
    "receive.buffer.bytes": ("0", "-1"),
    "send.buffer.bytes": ("0", "-1"),
    "sasl.oauthbearer.method": ("default", "none"),
}
# The reference describes the effect of these unset properties in words.
UNSET = {"required", "the system's", "OpenSSL's", "the broker's first", "the key store's password"}


def table_rows(text):
    return [[cell.strip() for cell in line.strip("|").split("|")] for line in text.splitlines() if " | " in line]


def quoted(cell):
    return re.findall(r"`([^`]+)`", cell)


def moldau_defaults():
    defaults = {}
    for name, meaning, default, *_ in (row for row in table_rows(REFERENCE) if row[0].startswith("<a id=")):
        if not meaning.startswith("librdkafka's name for `"):
            defaults[quoted(name)[0]] = "none" if default in UNSET else re.split(r", | \(", default)[0].strip('"')
    assignors = re.search(r"Empty: ([\w-]+), then ([\w-]+),", REFERENCE)
    return defaults | {"partition.assignment.strategy": ",".join(assignors.groups())}


def librdkafka_defaults(printed):
    """By moldau's names. A global property wins over the topic property of the same name, which is printed later."""
    own = {row[0]: row[3] or "none" for row in reversed(table_rows(printed))}
    renamed = {}
    for theirs, ours in table_rows(REFERENCE.split("## librdkafka's names")[1])[1:]:
        names = quoted(theirs)
        renamed |= {name: own[names[index % len(names)]] for index, name in enumerate(quoted(ours))}
    return own | renamed


class Defaults(unittest.TestCase):
    maxDiff = None

    def test_the_guide_lists_exactly_the_defaults_that_differ(self):
        install.ensure("python")
        printed = subprocess.run([install.PYTHON, "-c", PRINT_PROPERTIES], stdout=subprocess.PIPE, text=True, check=True,
                                 timeout=60).stdout
        section = GUIDE.split("## Different defaults")[1]
        self.assertIn("librdkafka " + re.match(r"\d+\.\d+", printed)[0], section)
        theirs, ours = librdkafka_defaults(printed), moldau_defaults()
        different = {name: (theirs[name], ours[name]) for name in theirs.keys() & ours.keys() if theirs[name] != ours[name]}
        listed = {quoted(row[0])[0]: tuple(cell.split()[0].strip("`") for cell in row[1:3])
                  for row in table_rows(section) if quoted(row[0])}
        self.assertEqual(listed | EQUIVALENT, different)


if __name__ == "__main__":
    unittest.main()
