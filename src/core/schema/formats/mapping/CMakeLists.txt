# Avro's mapping to Connect. It needs neither Protobuf nor RE2, so a connector's plug-in can link it.
moldau_library(schema_mapping DEPS schema)
