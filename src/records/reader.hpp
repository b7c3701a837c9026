#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "data/envelope.hpp"
#include "data/quick_json_reader.hpp"
#include "moldau/connect/transform.hpp"
#include "moldau/core/record.hpp"
#include "moldau/schema/registry_client.hpp"
#include "records/form.hpp"

namespace moldau::records {

class schema_resolver;

struct reader_options {
  /// Whether to read the records' keys instead of their values.
  bool is_key = false;
  records::form form = form::detect;
  std::optional<schema::registry_client> registry = {};
  /// The kind of `12.50` in JSON without a schema. No digit is lost with either, and integers beyond int64 are
  /// decimals.
  data::json_fractions fractions = data::json_fractions::decimal;
};

struct decoded {
  records::form form = form::detect;
  /// The schema is the writer's, so it differs between the versions of a subject. It is none for plain JSON, and for a
  /// registry's schema that is recursive. `data::logical_type_of` explains its fields, and `data::read_row` opens a
  /// change event.
  connect::typed_value content = {};
  std::optional<std::int32_t> schema_id = {};
  /// The reason why data that begins like JSON or like a schema id was detected as text or bytes; otherwise empty.
  std::string note = {};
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
  [[nodiscard]] result<decoded> read(const record_view& record) { return read_as(options_.form, record); }
  /// The same with another form than that of the options.
  [[nodiscard]] result<decoded> read_as(form wanted, const record_view& record);

  /// The schema of records with that id; for Protobuf, of the first message. It may be none. Errors: as for `read`.
  [[nodiscard]] result<connect::schema> schema_by_id(std::int32_t id);

 private:
  friend class column_reader;

  [[nodiscard]] result<decoded> detect(const record_view& record, bytes_view bytes);
  [[nodiscard]] result<decoded> detect_json(std::string_view text);
  [[nodiscard]] result<decoded> read_registered(form wanted, const record_view& record);

  reader_options options_;
  /// Null without a registry.
  std::unique_ptr<schema_resolver> schemas_;
  data::quick_json_reader json_;
  data::envelope_reader envelopes_;
};

}  // namespace moldau::records
