"""The model of a rented disk."""

import unittest

from testbed.disk_limits import BURST_SECONDS, DiskLimits


def seconds_for(requests, limits):
    now = begun = 1000
    for position, size in requests:
        now += limits.transfer(position, size, now)
    return now - begun + BURST_SECONDS


class RentedDisk(unittest.TestCase):
    def test_scattered_small_writes_run_out_of_operations(self):
        self.assertAlmostEqual(seconds_for([(8192 * i, 4096) for i in range(3000)], DiskLimits(125e6, 3000)), 1)

    def test_adjacent_writes_merge_and_run_out_of_bandwidth(self):
        limits = DiskLimits(4096 * 6400, 3000)
        self.assertAlmostEqual(seconds_for([(4096 * i, 4096) for i in range(6400)], limits), 1)
        self.assertEqual(limits.operations, 100)

    def test_writes_do_not_merge_across_a_flush(self):
        limits = DiskLimits(125e6, 3000)
        limits.transfer(0, 4096, 1)
        limits.flush()
        limits.transfer(4096, 4096, 2)
        self.assertEqual(limits.operations, 2)
