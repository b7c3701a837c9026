#include "cdc/core/key_schemas.hpp"

#include "cdc/core/migrations.hpp"
#include "core/values/json.hpp"

namespace moldau::connectors::cdc {

namespace {

constexpr std::size_t keyed_table_hash_size = 7;
constexpr std::size_t key_hash_size = 4;
constexpr std::size_t keyed_tables_max = 2000;

std::string key_schema_text(const schema& type) {
  const schema_parts parts = type.parts();
  std::string out = std::to_string(static_cast<int>(parts.type)) + parts.name + (parts.is_optional ? "?" : "!");
  if (parts.default_value) out += values::to_json(*parts.default_value);
  for (const auto& [name, text] : parts.parameters) out += name + "=" + text;
  for (const auto& [name, field] : parts.fields) out += name + "(" + key_schema_text(field) + ")";
  return parts.items ? out + key_schema_text(parts.items) : out;
}

}  // namespace

bool key_schemas::note(const captured_table& table) {
  const std::string name = " " + name_hash(table.id().text(), keyed_table_hash_size);
  const std::string entry = name + name_hash(key_schema_text(table.key_schema()), key_hash_size);
  const std::size_t at = hashes_.find(name);
  if (at != std::string::npos && hashes_.compare(at, entry.size(), entry) == 0) return false;
  if (at != std::string::npos) {
    hashes_.erase(at, entry.size());
    table.warn("The key of " + table.id().text() +
               " has got another schema, so a row's later records may go to another partition than its earlier ones, "
               "and compaction keeps both. If " +
               table.topic() +
               " has several partitions, a sink can end with outdated or deleted rows: once it has caught up, empty "
               "its copy and send an incremental snapshot");
  }
  if (hashes_.size() >= keyed_tables_max * entry.size()) hashes_.erase(0, entry.size());
  hashes_ += entry;
  return true;
}

}  // namespace moldau::connectors::cdc
