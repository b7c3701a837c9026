moldau_connector(iceberg
  SYSTEM moldau_connector_common_s3 moldau_connector_common_avro moldau_connector_common_parquet
         moldau_connector_common_sql moldau_schema
  COLD avro_file commit config connector evolution file_store manifest partitioning progress rest_ table_client
       table_setup table_state types write_options)
