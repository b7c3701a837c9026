"""The build reads the release's number from src/core/base/release.hpp. Helm can't, so the chart repeats it."""

import re
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


class ReleaseNumber(unittest.TestCase):
    def test_the_chart_has_the_number_of_the_program(self):
        release, = re.findall(r' release = "(.+)";', (ROOT / "src/core/base/release.hpp").read_text())
        chart = (ROOT / "packaging/helm/moldau/Chart.yaml").read_text()
        self.assertEqual(re.findall(r'^(?:version|appVersion): "?([^"\n]+)', chart, re.MULTILINE), [release, release])
