#include "sql/query/latest_rules.hpp"

#include <fmt/format.h>

#include "core/values/change_event.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "sql/query/topic_layout.hpp"

namespace moldau::sql {

bool is_null_key(const record_view& record) {
  return record.key && record.value &&
         (record.key->empty() || as_text(*record.key) == R"({"schema":null,"payload":null})");
}

row_key_reader::row_key_reader(const topic_layout& layout)
    : decodes_keys_(layout.decodes_keys), keys_(layout.keys), values_(layout.values) {}

result<std::optional<std::string_view>> row_key_reader::read(const record_view& record) {
  if (!record.key || is_null_key(record)) {
    MOLDAU_TRY_ASSIGN(const records::decoded value, values_.read(record));
    MOLDAU_TRY_ASSIGN(const values::row_change change, values::read_row(value.content));
    if (change.operation == values::row_operation::truncate) return std::nullopt;
    if (!record.key)
      return fail(errc::invalid_record,
                  "a table of current rows needs a key in every record; topic('name') has all records");
  }
  if (!decodes_keys_) return as_text(*record.key);
  // A key's bytes change with the version of its schema.
  MOLDAU_TRY_ASSIGN(const records::decoded key, keys_.read(record));
  decoded_ = values::to_json(values::to_readable(key.content.schema, key.content.value));
  return std::string_view(decoded_);
}

std::string describe_unordered_truncation(std::string_view topic) {
  return fmt::format("'{}' has a TRUNCATE and several partitions, so timestamps decide which rows it removed", topic);
}

}  // namespace moldau::sql
