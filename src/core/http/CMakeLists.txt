moldau_library(http DEPS rt SYSTEM Boost::headers TEST_DEPS sim COLD .)
