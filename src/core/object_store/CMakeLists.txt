moldau_library(object_store DEPS base SYSTEM ${CMAKE_DL_LIBS} COLD .)
