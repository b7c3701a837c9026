"""A process of `moldau mirror --keep-offsets`."""

import os
from pathlib import Path
from typing import Self

from testbed.process import Server

STARTED = "mirroring the cluster"


class Mirror(Server):
    """`words` are the program's arguments. It runs in `folder`, where its log is too."""

    def __init__(self, folder: Path, *words: object, name: str = "mirror") -> None:
        super().__init__("the mirror", folder / f"{name}.log")
        self.words = words
        self.earlier_starts = 0

    def launch(self) -> Self:
        self.earlier_starts = self.log_text().count(STARTED)
        return self.spawn([os.environ["MOLDAU_BIN"], *self.words], cwd=self.log.parent)

    def is_ready(self) -> bool:
        return self.log_text().count(STARTED) > self.earlier_starts
