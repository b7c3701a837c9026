"""The long run: three nodes, Connect and Streams under load, with kills, pauses and cut links."""
