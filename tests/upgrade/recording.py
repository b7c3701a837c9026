"""The recordings' files. recordings/RELEASE/NAME.tar.zst has a folder for each moment, with its notes in notes.json."""

import fnmatch
import json
import os
import shutil
import tarfile
from collections.abc import Iterable, Mapping
from compression.zstd import CompressionParameter
from pathlib import Path
from typing import Any

from testbed import ROOT

from tests.upgrade.releases import Release
from tests.upgrade.state import State

RECORDINGS = Path(os.environ.get("MOLDAU_RECORDINGS") or Path(__file__).with_name("recordings"))
NOTES = "notes.json"
# The processes' output, and the configurations that a test writes anew.
LEFT_OUT = ("log", "moldau.log", "moldau-*.log", "mirror.log", "LOG", "LOG.old.*", "moldau.properties",
            "worker-*.properties")
# The replicas and the moments repeat each other, far apart in the archive.
COMPRESSION = {CompressionParameter.compression_level: 16, CompressionParameter.window_log: 27,
               CompressionParameter.enable_long_distance_matching: 1}
MOST_BYTES = 1_000_000


def archive_path(release: Release, name: str) -> Path:
    return RECORDINGS / release.name / f"{name}.tar.zst"


def save_moment(folder: Path, target: Path, states: Iterable[State], **notes: Any) -> None:
    """Copies the folder of a deployment whose processes have ended."""
    shutil.copytree(folder, target, symlinks=True,
                    ignore=lambda _, names: [name for pattern in LEFT_OUT for name in fnmatch.filter(names, pattern)])
    notes["states"] = {state.name: {name: getattr(state, name) for name in state.remembered} for state in states}
    (target / NOTES).write_text(json.dumps(notes, indent=1, sort_keys=True))


def remove_owner(member: tarfile.TarInfo) -> tarfile.TarInfo:
    return member.replace(uid=0, gid=0, uname="", gname="", mtime=int(member.mtime), deep=False)


def pack(moments: Path, archive: Path) -> None:
    for file in (path for path in moments.rglob("*") if path.is_file()):
        for private in (ROOT, Path.home()):
            assert f"{private}/".encode() not in file.read_bytes(), f"{file} names {private}"
    archive.parent.mkdir(parents=True, exist_ok=True)
    with tarfile.open(archive, "w:zst", options=COMPRESSION) as tar:
        for moment in sorted(moments.iterdir()):
            tar.add(moment, moment.name, filter=remove_owner)
    size_bytes = sum(file.stat().st_size for file in archive.parent.iterdir())
    assert size_bytes <= MOST_BYTES, f"{archive.parent} has {size_bytes} bytes"


def unpack(archive: Path, moment: str, folder: Path) -> Any:
    """Returns the moment's notes."""
    def select(member: tarfile.TarInfo, path: str) -> tarfile.TarInfo | None:
        top, _, name = member.name.partition("/")
        return tarfile.tar_filter(member.replace(name=name, deep=False), path) if top == moment and name else None

    with tarfile.open(archive, "r|zst") as tar:
        tar.extractall(folder, filter=select)
    return json.loads((folder / NOTES).read_text())


def recall_states(states: Iterable[State], notes: Mapping[str, Any]) -> None:
    states = list(states)
    assert {state.name for state in states} == set(notes["states"]), "the recording has other kinds of state"
    for state in states:
        vars(state).update(notes["states"][state.name])
