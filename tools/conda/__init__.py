"""conda-forge's toolchain: for the portable archive, and for builds without apt or root."""
