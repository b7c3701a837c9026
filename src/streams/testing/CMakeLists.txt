# Runs a topology of Streams without brokers, for users' tests and ours.
moldau_library(topology_driver DEPS streams TEST_DEPS client_factory)
