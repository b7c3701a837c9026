moldau_library(base DEPS core SYSTEM fmt::fmt Boost::headers)
