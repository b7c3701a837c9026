"""Records how far each long check has come, and decides whether that result still counts."""

import json
import math
import threading
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from tests.soak.lines import Line

FREEZE = "freeze"
FAILED_SEEDS = "failed_seeds"
# During a freeze, a line that has passed in full repeats this share of its goal after a change to its subject.
RECHECK_SHARE = 0.1
IN_FULL, RECHECKED, EARLIER_CODE = EVIDENCE = ("passed in full", "rechecked", "passed on earlier code")

Entry = dict[str, Any]


def next_test(line: Line, entry: Entry) -> int:
    """The index in the line's list of tests. Each recheck continues where the previous one ended."""
    return (entry.get("first_test", 0) + entry["done"]) % line.goal


class Tally:
    """A JSON file with an entry for each line, one for the freeze, and one for the seeds that have ever failed.

    Outside a freeze, a result counts only for the code that produced it. During a freeze, a line that has passed in full
    stays current until its subject changes, and is then checked again in short form.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self.lock = threading.Lock()

    def read(self) -> dict[str, Entry]:
        try:
            return json.loads(self.path.read_text()) if self.path.exists() else {}
        except ValueError as error:
            raise SystemExit(f"{self.path} isn't valid JSON: {error}. After a merge conflict, keep one side.") from None

    def write(self, entries: dict[str, Entry]) -> None:
        self.path.with_suffix(".new").write_text(json.dumps(entries, indent=2, sort_keys=True) + "\n")
        self.path.with_suffix(".new").replace(self.path)

    def keep(self, name: str, entry: Entry | None) -> None:
        with self.lock:
            self.write({key: value for key, value in {**self.read(), name: entry}.items() if value is not None})

    def failed_seeds(self, line: Line) -> list[int]:
        return self.read().get(FAILED_SEEDS, {}).get(line.name, [])

    def add_failed_seeds(self, line: Line, seeds: list[int]) -> None:
        with self.lock:
            entries = self.read()
            known = self.failed_seeds(line)
            entries.setdefault(FAILED_SEEDS, {})[line.name] = list(dict.fromkeys([*known, *seeds]))
            self.write(entries)

    def frozen_at(self) -> str | None:
        return self.read().get(FREEZE, {}).get("commit")

    def set_freeze(self, commit: str | None, lines: Iterable[Line]) -> None:
        """Begins a freeze at `commit`, or ends it. Only failures and full-length results of the present code remain."""
        codes = {line.name: line.code for line in lines}
        kept = {name: entry for name, entry in self.read().items()
                if name == FAILED_SEEDS
                or (name in codes and ("failure" in entry or (entry["code"] == codes[name] and not entry.get("recheck"))))}
        self.write(kept | ({FREEZE: {"commit": commit}} if commit else {}))

    def progress(self, line: Line) -> Entry:
        """The line's entry as far as it counts for the present code. `of` is the goal that applies now."""
        entry = self.read().get(line.name, {})
        fresh = {"done": 0, "commits": [], "code": line.code, "subject": line.subject}
        has_passed_in_full = self.frozen_at() and (entry.get("recheck") or entry.get("done", 0) >= line.goal)
        if "failure" in entry:
            pass
        elif not has_passed_in_full:
            entry = entry if entry.get("code") == line.code and not entry.get("recheck") else fresh
        elif entry.get("subject") != line.subject:
            entry = fresh | {"recheck": True, **({"first_test": next_test(line, entry)} if line.has_test_list else {})}
        goal = math.ceil(line.goal * RECHECK_SHARE) if entry.get("recheck") else line.goal
        if entry.get("recheck") and line.has_seeds:
            goal += len(self.failed_seeds(line))
        return entry | {"of": goal, "unit": line.unit}

    def state_of(self, line: Line) -> str:
        entry = self.progress(line)
        if "failure" in entry:
            return f"FAILED {entry['failure']}"
        if entry["done"] >= entry["of"]:
            return "current"
        if entry.get("recheck"):
            return "changed since its full pass"
        return "incomplete" if entry["done"] else "expired" if line.name in self.read() else "never run"

    def evidence_of(self, line: Line) -> str:
        """How much of a current line has run on the present code: one of EVIDENCE."""
        entry = self.progress(line)
        if entry["code"] != line.code:
            return EARLIER_CODE
        # A check without a count, such as a run of tests, is repeated whole.
        return RECHECKED if entry.get("recheck") and entry["done"] < line.goal else IN_FULL

    def describe(self, line: Line) -> str:
        state = self.state_of(line)
        if state != "current":
            return state
        text, entry = self.evidence_of(line), self.progress(line)
        if text == RECHECKED:
            text += f", {entry['done']} of {line.goal}"
        return f"{text}; {entry['note']}" if "note" in entry else text
