moldau_connector(s3 SYSTEM moldau_connector_common_s3 moldau_connector_common_text moldau_connector_common_avro
                           moldau_connector_common_parquet moldau_schema_mapping Threads::Threads)
