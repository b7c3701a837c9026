#!/usr/bin/env bash
# Installs the programs of programs.txt into build/conda/programs. This is a shell script, because they include Python.
set -euo pipefail
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../.."

prefix=$PWD/build/conda/programs
# The programs have their prefix compiled in, so a moved checkout needs them anew.
wanted=$prefix$'\n'$(cat tools/conda/programs.txt tools/conda/clang.cfg tools/conda/gcc.sh)

mkdir -p build/conda
exec 9>>build/conda/.lock
! command -v flock >/dev/null || flock 9
[[ ! -e $prefix/installed.txt || $(<"$prefix/installed.txt") != "$wanted" ]] || exit 0

if ! command -v micromamba >/dev/null; then
  echo "dev: this checkout builds with conda-forge's toolchain, and its update needs micromamba on the PATH" >&2
  exit 1
fi
echo "dev: installing the build's programs from conda-forge into build/conda" >&2
rm -rf "$prefix"
micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge --file tools/conda/programs.txt >&2
for name in gcc g++; do install tools/conda/gcc.sh "$prefix/bin/$name"; done
ln -sf clang-22 "$prefix/bin/clang++-22"
# A package's file may be a hard link into micromamba's cache.
cp --remove-destination tools/conda/clang.cfg "$prefix/bin/x86_64-conda-linux-gnu.cfg"
echo "$wanted" >"$prefix/installed.txt"
