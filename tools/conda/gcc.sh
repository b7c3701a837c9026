#!/bin/sh
# programs.sh installs this script as gcc and g++, so that a plain command finds the libraries of libraries.txt.
libraries=$(readlink -f "$(dirname "$(readlink -f "$0")")/../../libraries")
exec "$libraries/bin/x86_64-conda-linux-gnu-${0##*/}" -isystem "$libraries/include" -pthread \
  "-L$libraries/lib" "-Wl,-rpath,$libraries/lib" "$@"
