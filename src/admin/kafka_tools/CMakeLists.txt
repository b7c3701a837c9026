moldau_library(kafka_tools DEPS cli client values metadata storage SYSTEM fmt::fmt COLD .)
