moldau_library(balance DEPS base SYSTEM fmt::fmt COLD .)
