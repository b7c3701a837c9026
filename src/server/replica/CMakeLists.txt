moldau_library(replica DEPS storage metadata TEST_DEPS sim)
