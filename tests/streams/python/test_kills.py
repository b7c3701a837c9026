"""Two Python instances count exactly once through kills, as the C++ ones of ../test_exactly_once.py do."""

import sys
from pathlib import Path

from tests.streams import test_exactly_once


class InPython:
    def command(self, state_dir):
        return [sys.executable, str(Path(__file__).with_name("word_count.py")), self.servers[0].bootstrap, state_dir]


class OnThreeNodes(InPython, test_exactly_once.OnThreeNodes):
    pass


class OnKafka(InPython, test_exactly_once.OnKafka):
    pass
