#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "types.hpp"

/// Avro's object container files, for manifests and their lists.
namespace moldau::connectors::iceberg {

void append_avro_long(std::string& to, std::int64_t number);
/// Bytes or a string.
void append_avro_bytes(std::string& to, std::string_view bytes);

/// `metadata` has "avro.schema", and `body` has `count` encoded records.
[[nodiscard]] result<std::string> write_avro_file(connect::properties metadata, std::int64_t count,
                                                  std::string_view body);

/// A file whose records stay encoded.
struct avro_contents {
  connect::properties metadata;
  std::vector<std::string> records;
};
/// Errors are fatal.
[[nodiscard]] result<avro_contents> split_avro_file(std::string_view bytes);
/// Removes a number from the front of an encoded record.
[[nodiscard]] result<std::int64_t> take_avro_long(std::string_view& from);

/// A record's fields by their field ids. Nested records are maps by name.
using avro_record = std::map<std::int64_t, value>;
/// Errors are fatal.
[[nodiscard]] result<std::vector<avro_record>> read_avro_file(std::string_view bytes);

}  // namespace moldau::connectors::iceberg
