"""The checks that every release must pass: CI, all tests with sanitizers, Kafka's tests, packages, upgrades and seeds.

Each part runs by its name within about an hour. The last lines of the output say which part passed on which commit.
"""

import re

from tests.interop.kafka_suite.table import count_second_tries
from tests.soak import goals, lines, runner
from tests.soak.lines import ROOT, Line, run_dev

KAFKA_SUITE_LOG = ROOT / "build" / "release" / "logs" / "interop.kafka_suite.log"


def fuzz_files(part: str) -> list[str]:
    """All of tests/fuzz, apart from the targets of other parts and their inputs."""
    folder = ROOT / "tests" / "fuzz"
    targets = re.findall(r"^moldau_fuzz\((\w+) PART (\w+) ", (folder / "CMakeLists.txt").read_text(), re.MULTILINE)
    others = {file for name, owner in targets if owner != part for file in (f"{name}_fuzz.cpp", name, f"{name}.dict")}
    return [str(path.relative_to(ROOT)) for path in sorted([*folder.iterdir(), *folder.glob("corpus/*")])
            if path.name not in {*others, "corpus"}]


def part_folders() -> dict[str, list[str]]:
    """The subject of each part of the tests: its folders by MOLDAU_FOLDER_PARTS in cmake/tests.cmake, and its goal's."""
    rows = re.findall(r'^ +"(.+)=(\w+)"\)?$', (ROOT / "cmake" / "tests.cmake").read_text(), re.MULTILINE)
    folders = [str(path.relative_to(ROOT)) for pattern in ("*/", "*/*/", "src/*/*/") for path in sorted(ROOT.glob(pattern))]
    owners = {folder: next((owner for pattern, owner in rows if re.fullmatch(pattern, folder)), None) for folder in folders}
    return {part: [folder for folder in folders if owners[folder] == part]
            + f"{goal.about} {goals.EVERY_PART_ABOUT}".split() + fuzz_files(part) for part, goal in goals.PARTS.items()}


def note_second_tries() -> str:
    """There is no log if the suite's pass was reused from another build folder."""
    count = count_second_tries(KAFKA_SUITE_LOG.read_text(errors="replace")) if KAFKA_SUITE_LOG.exists() else None
    return f"{'an unknown number' if count is None else count} of Kafka's tests needed a second try"


def line_of_tests(part: str, folders: list[str]) -> Line:
    """`./dev test all PART`. The tests of the image and of power cuts need root."""
    return Line("packaging.tests" if part == "packaging" else part, 1, "runs", folders, goals.PARTS[part].seconds,
                lambda *_: run_dev("test", "all", part), needs=("root", "micromamba", *["history"] * (part == "upgrade")),
                read_note=note_second_tries if part == "kafka_suite" else str)


def release_lines() -> list[Line]:
    """Cheap and broad checks come first."""
    return [Line("ci", 1, "runs", ["."], goals.CI_SECONDS, lambda *_: run_dev("ci"), needs=("micromamba",)),
            *(line_of_tests(part, folders) for part, folders in part_folders().items()),
            *lines.platform_lines("packaging"), *lines.tsan_lines(), *lines.seed_lines()]


if __name__ == "__main__":
    runner.run_and_exit("./dev release", __doc__, release_lines())
