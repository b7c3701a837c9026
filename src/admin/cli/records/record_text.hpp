#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "admin/cli/commands.hpp"
#include "admin/cli/records/format.hpp"
#include "admin/cli/records/schema_records.hpp"

namespace moldau::cli {

/// Turns records into the output of `consume`: by its format or as JSON, and decoded by their schemas.
class record_text {
 public:
  record_text(const consume_arguments& told, bool as_json) : told_(told), json_(as_json) {}

  [[nodiscard]] result<void> open();
  /// Starts a thread, if a schema registry is needed.
  [[nodiscard]] result<void> open_schemas(const context& in);

  /// JSON shows a `delivery_count` above 0. Errors: the registry is unavailable.
  [[nodiscard]] result<void> append(std::string& to, std::string_view topic, partition_id partition,
                                    const record_view& record, std::int16_t delivery_count = 0);
  /// Whether a key or value didn't fit its schema.
  [[nodiscard]] bool has_undecoded() const { return has_undecoded_; }

 private:
  result<std::optional<std::string>> decoded(const record_view& record, bool is_key, std::string_view topic,
                                             partition_id partition);

  const consume_arguments& told_;
  const bool decodes_keys_ = told_.key_type == "registry";
  const bool decodes_values_ = told_.value_type == "registry";
  std::optional<schema_decoder> schemas_;
  bool shows_rows_ = false;
  bool has_undecoded_ = false;
  bool has_noted_undecoded_ = false;
  bool json_;
  record_format format_;
  record_type key_type_ = record_type::string;
  record_type value_type_ = record_type::string;
};

}  // namespace moldau::cli
