#include "parquet_loader.hpp"

#include "common/parquet/plugin_loader.hpp"

namespace moldau::connectors::s3 {

result<const parquet_calls*> load_parquet() {
  MOLDAU_TRY_ASSIGN(void* const entry, parquet_format::find_plugin_entry(parquet_entry_name));
  return reinterpret_cast<const parquet_calls* (*)()>(entry)();
}

}  // namespace moldau::connectors::s3
