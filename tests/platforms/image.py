"""The container image of the portable archive."""

import os
import subprocess
from pathlib import Path

from testbed import ROOT

from tests.platforms import roots

IMAGE_NAME = "docker.io/library/moldau:latest"


def find_or_build_image(folder):
    """Returns a folder with moldau.oci.tar. MOLDAU_IMAGE names such a folder, and MOLDAU_ARCHIVE a finished archive."""
    roots.install_packages("buildah", "iproute2", "mmdebstrap", "umoci")
    if built := os.environ.get("MOLDAU_IMAGE"):
        return Path(built)
    archive = os.environ.get("MOLDAU_ARCHIVE") or subprocess.run(
        [ROOT / "dev", "package", "portable"], stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()[-1]
    roots.output(ROOT / "packaging/container/build.sh", archive, folder)
    return folder
