#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/config/schema_validation.hpp"
#include "core/wire/record_reader.hpp"
#include "moldau/core/record.hpp"
#include "moldau/core/result.hpp"

namespace moldau::broker {

/// The schema that a key or a value names, in Confluent's wire format.
struct schema_id {
  enum class form : std::uint8_t { missing, number, guid };

  bool is_key = false;
  form given = form::missing;
  std::int32_t id = 0;
  std::array<std::byte, 16> guid{};

  /// Written as a UUID; empty unless the form is `guid`.
  [[nodiscard]] std::string guid_text() const;
  friend auto operator<=>(const schema_id&, const schema_id&) = default;
};

/// The different schema ids of some records, each with the indexes of the records that have it.
class schema_uses {
 public:
  /// Bounds the memory and the lookups of one batch.
  static constexpr std::size_t different_ids_max = 1'000;

  /// Keeps at most `indexes_max` indexes for each id.
  schema_uses(config::schema_validation wanted, std::size_t indexes_max) : wanted_(wanted), indexes_max_(indexes_max) {}

  /// Null keys and values need no id. Errors: `invalid_record` for more than `different_ids_max`.
  [[nodiscard]] result<void> add(std::int32_t index, const record_view& record);
  /// Adds every record, and decompresses the batch for that. Errors: those of `add` and of `wire::record_reader`.
  [[nodiscard]] result<void> add_batch(wire::batch_view batch, wire::codec_context& codecs, wire::record_limits limits);

  [[nodiscard]] const config::schema_validation& wanted() const { return wanted_; }
  [[nodiscard]] const std::map<schema_id, std::vector<std::int32_t>>& by_id() const { return by_id_; }

 private:
  [[nodiscard]] result<void> add_use(std::int32_t index, const schema_id& used);

  config::schema_validation wanted_;
  std::size_t indexes_max_;
  std::map<schema_id, std::vector<std::int32_t>> by_id_;
};

}  // namespace moldau::broker
