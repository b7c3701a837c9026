"""Images that the cluster needs beside today's, as archives of `docker save`."""

import hashlib
import io
import json
import re
import subprocess
import tarfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from testbed import ROOT

from tests.platforms import roots

PAUSE_IMAGE = "localhost/pause:1"
SCRIPTS = "usr/libexec/moldau/container"


def pack(files: Mapping[str, bytes]) -> bytes:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            archive.addfile(entry, io.BytesIO(content))
    return packed.getvalue()


def unpack(packed: bytes) -> dict[str, bytes]:
    with tarfile.open(fileobj=io.BytesIO(packed)) as archive:
        return {entry.name: file.read() for entry in archive if entry.isfile() and (file := archive.extractfile(entry))}


def files_at(commit: str, folder: str) -> dict[str, bytes]:
    return unpack(subprocess.run(["git", "archive", f"{commit}:{folder}"], cwd=ROOT, stdout=subprocess.PIPE,
                                 check=True).stdout)


def write_image(path: Path, name: str, config: dict[str, Any], layers: list[bytes]) -> Path:
    digests = [f"sha256:{hashlib.sha256(layer).hexdigest()}" for layer in layers]
    files = {f"{number}.tar": layer for number, layer in enumerate(layers)}
    description = {"architecture": "amd64", "os": "linux", "config": config,
                   "rootfs": {"type": "layers", "diff_ids": digests}}
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": list(files)}]
    path.write_bytes(pack(files | {"config.json": json.dumps(description).encode(),
                                   "manifest.json": json.dumps(manifest).encode()}))
    return path


def write_pause_image(path: Path) -> Path:
    return write_image(path, PAUSE_IMAGE, {"Entrypoint": ["/pause", "-P"]},
                       [pack({"pause": Path("/usr/bin/catatonit").read_bytes()})])


def write_released_image(path: Path, name: str, current: Path, commit: str, program: Path) -> Path:
    """Today's image with the scripts and the program of that commit, and the libraries of this machine that it needs."""
    base = unpack(current.read_bytes())
    manifest, = json.loads(base["manifest.json"])
    config = json.loads(base[manifest["Config"]])["config"]
    config["Env"].append("LD_LIBRARY_PATH=/opt/released")
    files = {f"{SCRIPTS}/{script}": text for script, text in files_at(commit, "packaging/container/scripts").items()}
    files["usr/bin/moldau"] = program.read_bytes()
    for library, file in re.findall(r"(\S+) => (/\S+)", roots.output("ldd", program)):
        if not library.startswith(("libc.", "libm.")):
            files[f"opt/released/{library}"] = Path(file).read_bytes()
    return write_image(path, name, config, [*(base[layer] for layer in manifest["Layers"]), pack(files)])
