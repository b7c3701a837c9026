"""Reads and writes failure_texts.json, which has the failures that each listed test was seen to have."""

import json
import re
from collections.abc import Collection, Mapping
from pathlib import Path

FILE = Path(__file__).with_name("failure_texts.json")
# The parts of a message that differ from run to run.
MASKS = (
    (re.compile(r"(?<![\w.])/[\w.-]+/[^\s,:;'\")\]]*"), "PATH"),
    (re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"), "ID"),
    # Kafka's Uuid in Base64.
    (re.compile(r"(?<![\w-])[\w-]{21}[AQgw](?![\w-])"), "ID"),
    (re.compile(r"@[0-9a-f]{1,8}\b"), "@ID"),
    # Java's immutable maps have another order in each JVM.
    (re.compile(r"<\{.*"), "MAP"),
    (re.compile(r"(?<!opentest)\d+"), "N"),
)
# Longer messages end with collections, whose order may vary.
MESSAGE_LENGTH = 200
# java/Worker.java puts the lines of the test's class before the exception, and the root cause after it.
LOCATION = re.compile(r"(At line [\d, ]+: )?")
CAUSE_SEPARATOR = " <- "


def mask_message(message: str) -> str:
    for pattern, replacement in MASKS:
        message = pattern.sub(replacement, message)
    return " ".join(message.split())[:MESSAGE_LENGTH]


def normalize(failure: str) -> str:
    """Keeps the test's lines, the exceptions' types and the start of their messages."""
    location = LOCATION.match(failure)
    assert location is not None
    return location[0] + CAUSE_SEPARATOR.join(map(mask_message, failure[location.end():].split(CAUSE_SEPARATOR)))


def is_from_test(failure: str) -> bool:
    """False for the harness's own verdicts, such as a timeout, which show no reason."""
    return re.match(LOCATION.pattern + r"\w+(\.[\w$]+)+(:|$| <- )", failure) is not None


def read(path: Path = FILE) -> dict[str, frozenset[str]]:
    return {name: frozenset(texts) for name, texts in json.loads(path.read_text()).items()}


def write(texts: Mapping[str, Collection[str]], path: Path = FILE) -> None:
    path.write_text(json.dumps({name: sorted(texts[name]) for name in sorted(texts) if texts[name]}, indent=1) + "\n")
