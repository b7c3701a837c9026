moldau_library(kafka_tools DEPS cli client data metadata storage SYSTEM fmt::fmt COLD .)
