"""The ports of a deployment. Brokers store each other's addresses, so a recording is opened on the ports that it had.

Each release has a block of ports below those of testbed.ports. The constants are places in that block.
"""

BLOCKS_START = 26000
BLOCK_SIZE = 50

# Node n has the four ports from 4 * (n - 1) on: for clients, the controller, SASL and the registry.
PORTS_PER_NODE = 4
WORKER_PORT = 12
# A single node also takes the next port, for its controller.
RESTORED_PORT = 14
PLAIN_SOURCE_PORT = 16
STANDBY_SOURCE_PORT = 18

# A source's offsets may name its server's address. These servers are the same for all releases.
MONGODB_PORT = BLOCKS_START
MINIO_PORT = BLOCKS_START + 1
MOSQUITTO_PORTS = (BLOCKS_START + 2, BLOCKS_START + 3)


def first_port(version: tuple[int, int]) -> int:
    return BLOCKS_START + BLOCK_SIZE * version[1]
