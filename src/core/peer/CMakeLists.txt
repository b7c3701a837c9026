moldau_library(peer DEPS rt wire security TEST_DEPS sim certificates)
