#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "moldau/connect/transform.hpp"
#include "moldau/core/record.hpp"
#include "moldau/schema/registry_client.hpp"
#include "sql/records/detector.hpp"
#include "sql/records/form.hpp"

namespace moldau::records {

class schema_history;
class schema_resolver;
class writer_schema;

struct registered_data {
  std::shared_ptr<writer_schema> writer;
  /// Valid until the next record's schema is looked up, and as long as the record.
  bytes_view payload;
};

struct reader_options {
  /// Whether to read the records' keys instead of their values.
  bool is_key = false;
  records::form form = form::detect;
  std::optional<schema::registry_client> registry = {};
  /// The kind of `12.50` in JSON without a schema. No digit is lost with either, and integers beyond int64 are
  /// decimals.
  values::json_fractions fractions = values::json_fractions::decimal;
  /// For `read_fields`. Without it, a record has only the fields and names of its own version.
  std::shared_ptr<schema_history> history = {};
  /// Ask the registry only once for each schema, even if it is unavailable. For readers that serve one request.
  bool remembers_outages = false;
};

/// The registry's schema that a key or value names.
struct named_schema {
  /// Set if only the first bytes of the data name it. A binary number can begin with the same ones.
  std::optional<std::int32_t> apparent_id;
  result<registered_data> found;
};

/// Turns the keys or the values of records into typed values. For one thread at a time.
///
///     reader values({.registry = registry});
///     MOLDAU_TRY_ASSIGN(const decoded got, values.read(record));
///
/// Each record's form is detected by itself, in this order:
/// 1. A registry's format, if a header names the schema, or if the data begins with a known schema's id and fits it.
/// 2. An envelope, or another JSON object or array. `12` and `true` could be either JSON or text, and count as text.
/// 3. Text, if it is UTF-8 without control characters below the tab. Everything else is bytes.
///
/// A null stays null even if its field has a default. Times finer than milliseconds get Debezium's types.
class reader {
 public:
  explicit reader(reader_options options);
  reader(reader&&) noexcept;
  reader& operator=(reader&&) noexcept;
  ~reader();

  /// Blocks while it asks the registry for a schema.
  /// Errors: `invalid_record` for the record's own faults. `network_exception` while the registry is unavailable; never
  /// skip a record for that.
  [[nodiscard]] result<decoded> read(const record_view& record) { return decode(options_.form, record, false); }
  /// The same with another form than that of the options.
  [[nodiscard]] result<decoded> read_as(form wanted, const record_view& record) {
    return decode(wanted, record, false);
  }

  /// As `read`, but for a table's columns. The fields follow the other versions in the options' history: see
  /// `row_resolution`. The content's shape may be open (exact_values.hpp), where `read` gives a value without a schema.
  [[nodiscard]] result<decoded> read_fields(const record_view& record);

  /// The first step of the detection alone. Nothing if the key or value names no schema.
  [[nodiscard]] std::optional<named_schema> find_schema(const record_view& record);

  /// The schema that `read` gives for that id; for Protobuf, for the first message. It may be none.
  /// Errors: as for `read`.
  [[nodiscard]] result<connect::schema> schema_by_id(std::int32_t id);
  /// The same for `read_fields`.
  [[nodiscard]] result<connect::schema> fields_by_id(std::int32_t id);

 private:
  friend class column_reader;

  [[nodiscard]] result<decoded> decode(form wanted, const record_view& record, bool is_for_columns);
  [[nodiscard]] result<decoded> detect(const record_view& record, bytes_view bytes, bool is_for_columns);
  [[nodiscard]] result<registered_data> resolve(const record_view& record, bool remembers_failure);
  [[nodiscard]] result<decoded> decode_registered(const registered_data& from, bool is_for_columns) const;

  reader_options options_;
  /// Null without a registry.
  std::unique_ptr<schema_resolver> schemas_;
  detector detector_;
};

}  // namespace moldau::records
