moldau_library(streams_rows DEPS streams data TEST_DEPS topology_driver client_factory)
