#!/usr/bin/env python3
"""make.py DIR: lets Kafka's own classes write DIR/golden.bin and DIR/fields.txt.

Needs a JDK of 17 or later and Maven. What was made stays until pom.xml or a source changes: the class path is asked for
once a pom, the files are written once a source.
"""

import hashlib
import os
import shutil
import subprocess
import sys

from testbed import install

HERE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "java")
# The messages of streams groups are those of the release before pom.xml's.
OLDER_RELEASE = "4.3.1"
OLDER_MESSAGES = "StreamsGroup.*"


def digest(paths):
    out = hashlib.sha256()
    for path in paths:
        with open(path, "rb") as file:
            out.update(file.read())
    return out.hexdigest()


def is_made(stamp, value):
    try:
        with open(stamp, encoding="utf-8") as file:
            return file.read() == value
    except FileNotFoundError:
        return False


def mark_made(stamp, value):
    with open(stamp, "w", encoding="utf-8") as file:
        file.write(value)


def class_path(work, *options):
    pom = os.path.join(HERE, "pom.xml")
    out = os.path.join(work, "classpath.txt")
    stamp = os.path.join(work, "classpath.stamp")
    wanted = digest([pom]) + " ".join(options)
    if is_made(stamp, wanted):
        with open(out, encoding="utf-8") as file:
            paths = file.read().strip()
        if all(os.path.exists(path) for path in paths.split(os.pathsep)):
            return paths
    install.maven("-f", pom, *options, "dependency:build-classpath", f"-Dmdep.outputFile={out}")
    mark_made(stamp, wanted)
    with open(out, encoding="utf-8") as file:
        return file.read().strip()


def write_messages(work, sources, names, *options):
    """Returns the paths of both files, for the messages whose classes match `names`."""
    os.makedirs(work, exist_ok=True)
    paths = class_path(work, *options)
    classes = os.path.join(work, "classes")
    install.javac(classes, paths, *sources)
    parts = [os.path.join(work, name) for name in ("golden.bin", "fields.txt")]
    subprocess.run(["java", *install.QUICK_JVM, "-cp", os.pathsep.join([paths, classes]), "Golden", *parts, names],
                   check=True)
    return parts


def main():
    work = sys.argv[1]
    os.makedirs(work, exist_ok=True)
    for tool, package in (("mvn", "maven"), ("javac", "openjdk-17-jdk-headless")):
        if shutil.which(tool) is None:
            sys.exit(f"{tool} is missing: apt-get install --no-install-recommends {package}")
    sources = sorted(os.path.join(HERE, name) for name in os.listdir(HERE) if name.endswith(".java"))
    targets = [os.path.join(work, name) for name in ("golden.bin", "fields.txt")]
    stamp = os.path.join(work, "golden.stamp")
    wanted = digest([os.path.join(HERE, "pom.xml"), __file__, *sources])
    if is_made(stamp, wanted) and all(os.path.exists(target) for target in targets):
        return
    newer = write_messages(os.path.join(work, "newer"), sources, f"(?!{OLDER_MESSAGES}).*")
    older = write_messages(os.path.join(work, "older"), sources, OLDER_MESSAGES, f"-Dkafka.version={OLDER_RELEASE}")
    for target, *parts in zip(targets, newer, older):
        with open(target, "wb") as out:
            for part in parts:
                with open(part, "rb") as file:
                    out.write(file.read())
    mark_made(stamp, wanted)


if __name__ == "__main__":
    main()
