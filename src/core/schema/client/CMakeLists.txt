moldau_library(schema_client DEPS schema schema_mapping client security http COLD mock_registry registry_client time_units)
