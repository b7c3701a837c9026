#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "admin/console/json.hpp"
#include "admin/console/text_search.hpp"
#include "admin/operations/letter_origin.hpp"
#include "moldau/core/record.hpp"
#include "moldau/schema/registry_client.hpp"

namespace moldau::records {
class reader;
struct named_schema;
}  // namespace moldau::records

namespace moldau::console {

/// A key, a value or a header's value as text.
struct shown_field {
  /// "text", "json", "hex", "avro", "protobuf", "json_schema", or one of `number_formats`.
  std::string_view format = "text";
  std::string text = {};
  std::size_t size_bytes = 0;
  bool is_truncated = false;
  /// The row, if it reads better than `text`, which edits and exports use.
  std::optional<std::string> row = {};
  bool is_row_json = false;
  bool is_row_truncated = false;
  std::optional<std::int32_t> schema_id = {};
  /// A Protobuf message other than its schema's first.
  std::string message = {};
  /// Whether only its first bytes say that it has a schema: a number can begin with the same ones.
  bool is_guessed = false;
  /// Whether encoding its text gives other bytes. Only `checks_encoding` sets it.
  bool is_inexact = false;
  /// Whether encoding its row gives the same bytes, so that a form can show that. Only `checks_encoding` sets it.
  bool is_row_exact = false;
  /// For an export: the bytes of a number or of a decoded field.
  std::string base64 = {};
  bool is_hidden = false;
  std::string error = {};
};

struct shown_record {
  partition_id partition = {};
  std::int64_t offset = 0;
  std::int64_t timestamp_ms = -1;
  std::optional<shown_field> key = {};
  std::optional<shown_field> value = {};
  std::vector<std::pair<std::string, std::optional<shown_field>>> headers = {};
  std::size_t omitted_headers = 0;
  /// Only of a dead letter.
  std::optional<operations::letter_origin> origin = {};

  /// An estimate of its memory.
  [[nodiscard]] std::size_t size_bytes() const;
};

[[nodiscard]] json record_json(const shown_record& record);

/// Turns records into text, for one request on one thread.
class record_decoder {
 public:
  struct settings {
    /// Each is "auto", "text", "hex", "schema", or one of `number_formats`.
    std::string key_format = "auto";
    std::string value_format = "auto";
    std::string header_format = "auto";
    std::string filter = {};
    std::size_t text_bytes_max = 2048;
    std::size_t headers_max = 32;
    bool is_for_export = false;
    bool checks_encoding = false;
    /// A further filter; may be empty.
    std::function<bool(const record_view&)> accepts = {};
    std::string topic = {};
  };
  record_decoder(settings chosen, const std::optional<schema::registry_client>& registry);
  ~record_decoder();

  /// Nothing if the record doesn't pass the filter. Blocks while it asks the registry for a schema.
  [[nodiscard]] std::optional<shown_record> decode(partition_id partition, const record_view& record);
  /// Why records in a registry's format were left undecoded; empty if none was, or only for its own fault.
  [[nodiscard]] const std::string& warning() const { return warning_; }

 private:
  /// These two set `matches` if the whole field, or its row, contains the filter.
  [[nodiscard]] std::optional<shown_field> decode_part(const record_view& record, bool is_key, bool& matches);
  /// `decoded` is the text of a schema or a number; without it, the bytes are shown as text or as hex.
  void set_text(bytes_view bytes, std::string_view format, const std::optional<std::string>& decoded, shown_field& out,
                bool& matches) const;
  /// Returns the format's own JSON, and sets the other facts of `out`. Otherwise sets its error.
  [[nodiscard]] std::optional<std::string> decode_with_schema(const records::named_schema& named, shown_field& out);

  settings settings_;
  text_search search_;
  bool has_registry_;
  std::unique_ptr<records::reader> keys_;
  std::unique_ptr<records::reader> values_;
  std::string warning_;
};

}  // namespace moldau::console
