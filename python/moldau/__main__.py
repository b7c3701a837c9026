"""The command `moldau`, which replaces Python with the real program."""

import os
import signal
import sys

PROGRAM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "_program", "bin", "moldau")
# Python ignores these signals, and a program that it starts would inherit that.
IGNORED_SIGNALS = (signal.SIGPIPE, signal.SIGXFSZ)


def main() -> None:
    for number in IGNORED_SIGNALS:
        signal.signal(number, signal.SIG_DFL)
    try:
        os.execv(PROGRAM, [PROGRAM, *sys.argv[1:]])
    except OSError as error:
        sys.exit(f"moldau: can't run {PROGRAM}: {error.strerror}")


if __name__ == "__main__":
    main()
