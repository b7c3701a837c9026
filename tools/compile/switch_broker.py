"""Runs the first broker of `./dev up`, and replaces this process by the optimised one when that has been built.

    switch_broker.py DESCRIPTOR FIRST_PROGRAM WHOLE_PROGRAM ARG...

Both programs run `start ARG...`, but without an ARG the optimised one runs `up`.
The build writes a byte to DESCRIPTOR if it succeeds.
"""

import os
import select
import signal
import subprocess
import sys
from pathlib import Path

from tools import pidfd


def say(text: str) -> None:
    print(f"dev: {text}", file=sys.stderr, flush=True)


def wait_for_build(build_pipe: int, broker: subprocess.Popen[bytes]) -> bool:
    """Returns False if the build fails, or if the broker ends first."""
    broker_end = pidfd.open_process(broker.pid)
    readable, _, _ = select.select([build_pipe, broker_end], [], [])
    return broker_end not in readable and os.read(build_pipe, 1) != b""


def main() -> int:
    descriptor, first_program, whole_program, *arguments = sys.argv[1:]
    build_pipe = int(descriptor)
    os.set_inheritable(build_pipe, False)
    # setpriv stops the broker if this process is killed. An argument may name an inherited descriptor.
    broker = subprocess.Popen(["setpriv", "--pdeathsig", "TERM", first_program, "start", *arguments], close_fds=False)
    is_stopping = False

    def stop(*_: object) -> None:
        nonlocal is_stopping
        is_stopping = True
        broker.terminate()

    signal.signal(signal.SIGINT, stop)
    signal.signal(signal.SIGTERM, stop)
    # nohup must keep its effect.
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        signal.signal(signal.SIGHUP, stop)

    if wait_for_build(build_pipe, broker) and not is_stopping:
        if any(os.path.exists(word) and Path(word).is_fifo() for word in arguments):
            say("the configuration's pipe can't be read twice; run ./dev up again for the optimised broker")
        else:
            say("switching to the optimised broker, on the same data; clients reconnect by themselves")
            broker.terminate()
            if broker.wait() == 0 and not is_stopping:
                os.execv(whole_program, [whole_program, "start" if arguments else "up", *arguments])
    status = broker.wait()
    return status if status >= 0 else 128 - status


if __name__ == "__main__":
    sys.exit(main())
