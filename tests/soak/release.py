"""Every check for a release: CI, all tests with sanitizers and upgrades, and the soak with the platforms and the long run.

The run resumes from tests/soak/tally.json; commit that file to resume on another machine. A failure stays in the tally
until its line is restarted with --again. The status is 0 only if every chosen line is current.
"""

import os
import re
import shutil
import subprocess
import threading

from tests.interop.kafka_suite.table import count_second_tries
from tests.soak import goals, soak, sources
from tests.soak.lines import ROOT, Line, all_lines, run_dev
from tests.soak.tally import EVIDENCE, Tally
from tests.upgrade.releases import RELEASES
from tools.checks.folders import locked

KAFKA_SUITE_LOG = ROOT / "build" / "release" / "logs" / "interop.kafka_suite.log"
MODES = {"--list": "only show the stage of every test, and the lines with their estimated times",
         "--freeze": "begin a feature freeze: a line that then passes in full expires only with its own folders",
         "--unfreeze": "end the freeze"}


def fuzz_files(part: str) -> list[str]:
    """All of tests/fuzz, apart from the targets of other parts and their inputs."""
    folder = ROOT / "tests" / "fuzz"
    targets = re.findall(r"^moldau_fuzz\((\w+) PART (\w+) ", (folder / "CMakeLists.txt").read_text(), re.MULTILINE)
    others = {file for name, owner in targets if owner != part for file in (f"{name}_fuzz.cpp", name, f"{name}.dict")}
    names = (str(path.relative_to(ROOT)) for path in sorted([*folder.iterdir(), *folder.glob("corpus/*")])
             if path.name not in {*others, "corpus"})
    return [name for name in names if sources.is_in_checkout(ROOT, name)]


def part_folders() -> dict[str, list[str]]:
    """The folders and files of each part, by MOLDAU_FOLDER_PARTS in cmake/tests.cmake."""
    rows = re.findall(r'^ +"(.+)=(\w+)"\)?$', (ROOT / "cmake" / "tests.cmake").read_text(), re.MULTILINE)
    folders = [str(path.relative_to(ROOT)) for pattern in ("*/", "*/*/") for path in sorted(ROOT.glob(pattern))]
    return {part: [folder for folder in folders if re.fullmatch(pattern, folder)]
            + f"{goals.PARTS[part].about} {goals.EVERY_PART_ABOUT}".split() + fuzz_files(part) for pattern, part in rows}


def note_second_tries() -> str:
    """There is no log if the suite's pass was reused from another build folder."""
    count = count_second_tries(KAFKA_SUITE_LOG.read_text(errors="replace")) if KAFKA_SUITE_LOG.exists() else None
    return f"{'an unknown number' if count is None else count} of Kafka's tests needed a second try"


def release_lines() -> list[Line]:
    """Cheap and broad checks come first."""
    soak_lines = all_lines()
    checkout = sources.digest_files(ROOT, ["."])
    lines = [Line("ci", 1, "runs", checkout, checkout, goals.CI_SECONDS, lambda *_: run_dev("ci"))]
    lines += [Line(f"tests.{part}", 1, "runs", checkout, sources.digest_files(ROOT, folders), goals.PARTS[part].seconds,
                   lambda *_, part=part: run_dev("test", "all", part),
                   read_note=note_second_tries if part == "broker" else str) for part, folders in part_folders().items()]
    return lines + soak_lines


def estimate_seconds(lines: list[Line]) -> dict[str, float]:
    """The elapsed time of each part, on two cores with empty caches."""
    seconds: dict[str, float] = {}
    for line in lines:
        part = line.name.partition(".")[0]
        seconds[part] = seconds.get(part, goals.BUILD_SECONDS.get(part, 0)) + line.seconds / (2 if line.preset else 1)
    return seconds


def check_machine(lines: list[Line]) -> None:
    """Refuses now rather than hours into the run, where the failure would enter the tally."""
    parts = {line.name.partition(".")[0] for line in lines}
    if parts & {"ci", "tests", "platforms"} and not shutil.which("micromamba"):
        raise SystemExit("release: micromamba must be on the PATH; it installs servers and libraries from conda-forge")
    if parts & {"tests", "platforms"} and os.geteuid() != 0:
        raise SystemExit("release: the tests of the image, of power cuts and of the platforms need root")
    if any(line.name == "tests.upgrade" for line in lines):
        for release in RELEASES:
            release.require_commit()
    if "MOLDAU_SIM_SEEDS" in os.environ:
        raise SystemExit("release: MOLDAU_SIM_SEEDS would change what is checked; unset it")


def main() -> int:
    options, lines = soak.parse_arguments("./dev release", __doc__, release_lines(), MODES)
    tally = Tally(soak.TALLY)
    if options.again and not options.parts:
        raise SystemExit("release: --again discards results, so it needs the names of parts or lines")
    if options.freeze and tally.frozen_at():
        raise SystemExit(f"release: the features are frozen already, at {tally.frozen_at()}. --unfreeze ends that freeze, "
                         "and discards the results of earlier code")
    if options.freeze or options.unfreeze:
        if options.parts:
            raise SystemExit("release: a freeze applies to all lines; name none")
        with locked(soak.LOCK, "another soak or release run", threading.Event()):
            tally.set_freeze(soak.commit() if options.freeze else None, lines)
    elif options.list:
        if status := subprocess.run([ROOT / "dev", "test", "--stages"], check=False).returncode:
            return status
        print()
    elif not options.status:
        check_machine([line for line in lines if options.again or tally.state_of(line) != "current"])
        lines = soak.run_lines(lines, release_lines, options)
    current = soak.show(lines).count("current")
    if options.list:
        seconds = estimate_seconds(lines)
        print("\nEstimated minutes on two cores:", ", ".join(f"{part} {time / 60:.0f}" for part, time in seconds.items()),
              f"- {sum(seconds.values()) / 3600:.1f} hours in all")
    freeze = f"frozen at {tally.frozen_at()}" if tally.frozen_at() else "there is no freeze"
    evidence = [tally.evidence_of(line) for line in lines if tally.state_of(line) == "current"]
    counts = ", ".join(f"{evidence.count(kind)} {kind}" for kind in EVIDENCE)
    print(f"{current} of {len(lines)} lines are current ({counts}); {freeze}")
    return int(current != len(lines) and not (options.freeze or options.unfreeze or options.list))


if __name__ == "__main__":
    soak.exit_with(main)
