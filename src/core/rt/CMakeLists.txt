# The shared libraries share the list in spawn.cpp: it must not come along with what else they take from here.
moldau_library(rt DEPS bytes ALONE spawn.cpp)
