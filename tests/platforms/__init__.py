"""Slow tests of the packages (`./dev release packaging`), and of other systems and processors (`./dev soak platforms`)."""
