"""The guide's Avro example, linked with the shared libraries. Needs MOLDAU_EXAMPLE."""

import os
import subprocess
import unittest

from registries import RegistryTest


class Example(RegistryTest):
    def test_the_tool_reads_its_record_and_it_needs_no_protobuf(self) -> None:
        broker, registry = self.start_single()
        subprocess.run([os.environ["MOLDAU_EXAMPLE"], broker.bootstrap, registry.url], check=True, timeout=60)
        read = self.tool(
            broker, "consume", "orders", "-e", "--value-type", "registry", "--schema-registry", registry.url
        )
        self.assertEqual(read.lines, ['{"id":7,"state":"paid","note":"a gift"}'])
        # conda-forge has no static Protobuf for the program.
        programs = ["MOLDAU_EXAMPLE", *["MOLDAU_BIN"] * (os.environ.get("MOLDAU_CONDA") != "yes")]
        for program in map(os.environ.get, programs):
            self.assertNotIn("libprotobuf", subprocess.check_output(["ldd", program], text=True))


if __name__ == "__main__":
    unittest.main()
