moldau_library(tiering DEPS broker object_store COLD .)
