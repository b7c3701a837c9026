"""A start after a crash needs no memory for whole batches, so a node can restart on everything that it has accepted."""

import unittest

import wire
from testbed.cases import FaultTest

VALUE_MB = 32


class RecoveryMemory(FaultTest):
    def test_does_not_grow_with_the_size_of_batches(self):
        broker = self.broker_on(self.folder).start()
        empty_peak_mb = broker.memory_mb("VmHWM")
        limit = (VALUE_MB + 1) << 20
        self.tool(broker, "topic", "create", "files", "-p", 1, "-c", f"max.message.bytes={limit}")
        self.tool(broker, "produce", "files", "-X", f"max.request.size={limit}", "-X", f"buffer.memory={2 * limit}",
                  stdin="x" * (VALUE_MB << 20) + "\n")
        broker.kill()
        # The batch is checked whether or not a checkpoint has covered it.
        (broker.data / "recovery-point-offset-checkpoint").unlink(missing_ok=True)

        broker.start()
        self.assertLess(broker.memory_mb("VmHWM") - empty_peak_mb, VALUE_MB / 2)
        with wire.Client(broker.port) as client:
            self.assertEqual(client.produce("files", 0, wire.batch(wire.record(b"next"))), (wire.NONE, 1))


if __name__ == "__main__":
    unittest.main()
