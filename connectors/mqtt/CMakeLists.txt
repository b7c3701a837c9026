# src/core/security reads the key stores, so that Java's JKS and PKCS12 files work unchanged.
moldau_connector(mqtt SYSTEM moldau_security moldau_real_world OpenSSL::SSL TEST_DEPS moldau_certificates)
target_include_directories(moldau_connector_mqtt_code PUBLIC ${PROJECT_SOURCE_DIR}/connectors)
