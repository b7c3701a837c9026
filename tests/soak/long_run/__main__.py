"""Three nodes, Connect and Streams under load, with kills, pauses and cut links. Needs root.

It fails unless every acknowledged record is once in each output, and memory, descriptors and disk use are flat after a
warm-up of twice the retention. `./dev soak long_run` builds the programs and runs it in full.
"""

import argparse
import os
import random
import shutil
import sys
import tempfile
from pathlib import Path

from testbed import ROOT

from tests.soak import goals
from tests.soak.long_run import resources
from tests.soak.long_run.run import SAMPLE_SECONDS, LongRun

PROGRAMS = {"MOLDAU_BIN": "moldau", "MOLDAU_FAULT_LOAD": "fault_load", "MOLDAU_COUNTED_RECORDS": "streams_counted_records"}
MIN_MEASURED_SECONDS = 3 * resources.MIN_SAMPLES * SAMPLE_SECONDS // 2


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 -m tests.soak.long_run", description=__doc__, allow_abbrev=False,
                                     formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--seconds", type=int, default=goals.LONG_RUN_SECONDS, help="how long new faults begin")
    parser.add_argument("--rate", type=int, default=2000, help="records a second, at most")
    parser.add_argument("--retention-seconds", type=int, default=240,
                        help="how long the topics keep records; an output that lags by more loses some")
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 32), help="chooses the faults")
    options = parser.parse_args()
    if options.rate < 50 or options.retention_seconds < 30:
        parser.error("--rate must be at least 50, and --retention-seconds at least 30")
    if options.seconds < (least := 2 * options.retention_seconds + MIN_MEASURED_SECONDS):
        parser.error(f"--seconds must be at least {least}: twice the retention, and {MIN_MEASURED_SECONDS} to measure")
    if os.geteuid() != 0:
        parser.error("network namespaces need root")
    return options


def main() -> int:
    options = parse_arguments()
    for variable, name in PROGRAMS.items():
        os.environ[variable] = str(ROOT / "build" / "release" / "bin" / name)
    # The workers' REST ports are in the namespaces, where no proxy is.
    os.environ["no_proxy"] = "*"
    (ROOT / "build" / "soak").mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix="long_run-", dir=ROOT / "build" / "soak"))
    print(f"--seed {options.seed}; the logs and data are in {folder}, and stay there after a failure", flush=True)
    with LongRun(folder, options.rate, options.retention_seconds) as run:
        run.start()
        run.run_faults(options.seed, options.seconds)
        run.finish()
        run.check_resources()
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())
