"""The long checks: kills, fuzzers, other platforms, other clients' suites and the long run.

A scheduled workflow runs them. Before a release, run those whose subject has changed, with --since and the last release.
"""

from tests.soak import lines, runner
from tests.soak.lines import Line


def soak_lines() -> list[Line]:
    return [lines.kills_line(), *lines.fuzz_lines(), *lines.platform_lines("platforms"), *lines.suite_lines(),
            lines.long_run_line()]


if __name__ == "__main__":
    runner.run_and_exit("./dev soak", __doc__, soak_lines())
