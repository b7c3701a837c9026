#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "moldau/schema/definition.hpp"

/// The records of one HTTP request, from their parsing to their acknowledgement.
namespace moldau::http_produce {

/// The REST Proxy's error codes; the HTTP status is the first three digits.
enum class error_code : int {
  bad_request = 400,
  too_large = 413,
  unsupported_type = 415,
  over_quota = 429,
  busy = 503,
  forbidden = 40301,
  no_topic = 40401,
  no_partition = 40402,
  no_key_schema = 42201,
  no_value_schema = 42202,
  not_convertible = 42203,
  invalid_schema = 42205,
  invalid_payload = 42206,
  failed = 50002,
  retriable = 50003,
};

struct refusal {
  error_code code;
  std::string message;

  [[nodiscard]] int status() const {
    const auto number = static_cast<int>(code);
    return number >= 1000 ? number / 100 : number;
  }
};

template <typename T>
using outcome = std::expected<T, refusal>;

[[nodiscard]] inline std::unexpected<refusal> refuse(error_code code, std::string message) {
  return std::unexpected(refusal{code, std::move(message)});
}

/// The schema that a request names for a key or a value. With neither id, version nor text it is the subject's latest.
struct schema_choice {
  bool is_key = false;
  std::optional<schema::format> type = {};
  std::optional<std::string> subject = {};
  /// TOPIC_NAME, RECORD_NAME or TOPIC_RECORD_NAME.
  std::string strategy = "TOPIC_NAME";
  std::optional<std::int32_t> id = {};
  std::optional<std::int32_t> version = {};
  std::optional<std::string> text = {};

  friend auto operator<=>(const schema_choice&, const schema_choice&) = default;
};

struct used_schema {
  std::string subject = {};
  std::int32_t id = 0;
  /// Unknown for a schema that was named by its id.
  std::optional<std::int32_t> version = {};
};

/// A key or a value.
struct record_field {
  /// "BINARY", "JSON", "STRING", "AVRO", "JSONSCHEMA" or "PROTOBUF"; empty if it is absent or not known yet.
  std::string type = {};
  /// With a schema, JSON until it is encoded.
  std::optional<std::string> data = {};
  std::shared_ptr<const schema_choice> schema = {};
  std::optional<used_schema> used = {};
};

/// The place of an acknowledged record.
struct delivery {
  std::string topic;
  partition_id partition = {};
  moldau::offset offset = no_offset;
  std::int64_t timestamp_ms = -1;
};

/// Copies share one list, because the headers from a URL go to each record of its request.
class record_headers {
 public:
  using header = std::pair<std::string, std::optional<std::string>>;

  void emplace_back(std::string name, std::optional<std::string> value) {
    if (list_.use_count() != 1) list_ = std::make_shared<std::vector<header>>(begin(), end());
    list_->emplace_back(std::move(name), std::move(value));
  }

  [[nodiscard]] std::size_t size() const { return list_ ? list_->size() : 0; }
  [[nodiscard]] const header* begin() const { return list_ ? list_->data() : nullptr; }
  [[nodiscard]] const header* end() const { return begin() + size(); }

 private:
  std::shared_ptr<std::vector<header>> list_;
};

struct record {
  std::optional<std::int32_t> partition = {};
  record_field key = {};
  record_field value = {};
  record_headers headers = {};
  std::optional<std::int64_t> timestamp_ms = {};
  /// The `id` of an entry of a v3 batch.
  std::string entry_id = {};

  /// Later steps pass over a record that has failed.
  std::optional<refusal> failure = {};
  /// The record has failed, and is stored in the dead-letter topic instead.
  bool is_dead_letter = false;
  delivery delivered = {};
};

[[nodiscard]] inline bool has_failed(const record& one) {
  return one.failure.has_value();
}

/// Decides the form of the response.
enum class dialect : std::uint8_t { plain, v2, v3, v3_batch };

struct parsed_request {
  http_produce::dialect dialect = dialect::plain;
  std::vector<record> records = {};
  /// The records are a log shipper's lines.
  bool has_lines = false;
};

/// Each record takes memory, but the HTTP server counts only a body's bytes. Those cover this many records.
[[nodiscard]] constexpr std::size_t covered_records_max(std::size_t body_bytes) {
  return std::max<std::size_t>(10'000, body_bytes / 40);
}

/// The records beyond that, in all requests that a node is serving.
inline constexpr std::size_t uncovered_records_max = 100'000;

[[nodiscard]] constexpr std::size_t request_records_max(std::size_t body_bytes) {
  return std::max(uncovered_records_max, covered_records_max(body_bytes));
}

}  // namespace moldau::http_produce
