#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "admin/cli/context.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/record.hpp"

namespace moldau::schema {
class parsed_schema;
}  // namespace moldau::schema

/// Keys and values in a schema registry's formats, as JSON.
namespace moldau::cli {

class schema_encoder {
 public:
  /// `source` is "latest", a schema's id, or a file, which is registered under `subject`.
  [[nodiscard]] static result<schema_encoder> open(const context& in, const std::string& source,
                                                   const std::string& subject, std::string message);

  /// Errors: `invalid_record`.
  [[nodiscard]] result<std::string> encode(std::string_view json_text) const;

 private:
  /// The first program of `./dev up` encodes nothing.
  [[maybe_unused]] std::int32_t id_ = 0;
  std::shared_ptr<schema::parsed_schema> parsed_;
  /// Of Protobuf; empty for the first.
  std::string message_;
};

class schema_decoder {
 public:
  /// Starts a thread.
  [[nodiscard]] static result<schema_decoder> open(const context& in);

  /// The JSON of a key or value. Errors: `invalid_record` for the record's own faults; otherwise the registry's.
  [[nodiscard]] result<std::string> decode(bytes_view bytes, const header_view* id_header = nullptr);

  /// The row of a key or value in any form that can be detected. Nothing if its bytes are readable as they are. With
  /// `as_json`, the row is one line of JSON. Errors: as for `decode`; the registry isn't asked again after it has
  /// failed.
  [[nodiscard]] result<std::optional<std::string>> decode_row(const record_view& record, bool is_key, bool as_json);

 private:
  struct state;
  std::shared_ptr<state> state_;
};

}  // namespace moldau::cli
