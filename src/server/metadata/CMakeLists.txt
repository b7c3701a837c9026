moldau_library(metadata DEPS raft config security SYSTEM fmt::fmt)
