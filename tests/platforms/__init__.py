"""Slow tests on other systems and processors: `./dev soak platforms`."""
