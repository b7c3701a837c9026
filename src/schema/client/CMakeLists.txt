moldau_library(schema_client DEPS schema schema_mapping client security http COLD registry_client)
