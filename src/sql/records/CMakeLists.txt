moldau_library(records DEPS offline schema_formats schema_client SYSTEM fmt::fmt TEST_DEPS client_factory)
