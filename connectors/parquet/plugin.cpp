#include "parquet.hpp"

/// Its name is `s3::parquet_entry_name`.
extern "C" __attribute__((visibility("default"))) const moldau::connectors::s3::parquet_calls* moldau_parquet_1() {
  namespace format = moldau::connectors::parquet_format;
  static constexpr moldau::connectors::s3::parquet_calls calls{format::make_format, format::open_decoder};
  return &calls;
}

/// Its name is `parquet_format::column_file_entry_name`.
extern "C" __attribute__((visibility("default"))) moldau::connectors::parquet_format::column_file_factory
moldau_parquet_columns_1() {
  return moldau::connectors::parquet_format::make_column_file;
}
